//! The steps that `verify` advises for any server.

use std::path::Path;

use raftlog_model::remedy::{Advice, Loss, Procedure, Word};

use crate::backup::procedures::name_for_tar;

/// The advice to unpack `archive`, because no remedy works on the node inside it.
pub(super) fn unpacking(archive: &Path, is_tar: bool) -> Advice {
    let dir = || Word::Unused(archive.to_owned(), ".unpacked");
    let unpacker = match archive.extension() {
        _ if is_tar => Some(("&& tar -xf", "-C")),
        Some(extension) if extension == "zip" => Some(("&& unzip -q", "-d")),
        _ => None,
    };
    let command = unpacker.map_or_else(Vec::new, |(program, into)| {
        let name = name_for_tar(archive);
        vec![Word::Shell("mkdir"), dir(), Word::Shell(program), name, Word::Shell(into), dir()]
    });
    let procedure = Procedure::new("unpack", Loss::Nothing)
        .step("unpack the archive, because files cannot be fixed inside it", command)
        .step("run `raftlog verify` on the unpacked node to see the recommended fix", []);
    Advice::usual(procedure.local().into(), archive.into())
}
