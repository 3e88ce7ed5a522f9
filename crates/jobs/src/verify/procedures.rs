//! The steps that `verify` advises for any server.

use std::path::Path;

use crate::backup::procedures::name_for_tar;
use crate::model::remedy::{Advice, Loss, Procedure, Word};

/// The advice to unpack `archive`, because no remedy works on the node inside it.
pub(super) fn unpacking(archive: &Path, is_tar: bool) -> Advice {
    let dir = || Word::Unused(archive.to_owned(), ".unpacked");
    let name = name_for_tar(archive);
    let unpack = match archive.extension() {
        _ if is_tar => Some(format!(" && tar -xf {name} -C ")),
        Some(extension) if extension == "zip" => Some(format!(" && unzip -q {name} -d ")),
        _ => None,
    };
    let command = unpack.map_or_else(Vec::new, |unpack| {
        vec![Word::shell("mkdir "), dir(), Word::Shell(unpack), dir()]
    });
    let procedure = Procedure::new("unpack", Loss::Nothing)
        .step("unpack the archive, because files cannot be fixed inside it", command)
        .step("run `raftlog verify` on the unpacked node to see the recommended fix", []);
    Advice::usual(procedure.local().into(), archive.into())
}
