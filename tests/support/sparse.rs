//! Reads preallocated files, which end in up to 64 MB of zeros, without keeping those zeros.

use std::fs::File;
use std::io::{Read, Seek};
use std::path::Path;

use rustix::fs::{SeekFrom, seek};

use super::used_len;

/// All bytes of `reader` up to the last one that is not zero.
pub fn without_trailing_zeros(reader: &mut dyn Read) -> Vec<u8> {
    let (mut used, mut zeros) = (Vec::new(), 0);
    let mut block = vec![0; 64 << 10];
    loop {
        let read = reader.read(&mut block).expect("readable");
        if read == 0 {
            return used;
        }
        let len = used_len(&block[..read]);
        if len > 0 {
            used.extend_from_slice(&vec![0; zeros]);
            used.extend_from_slice(&block[..len]);
            zeros = 0;
        }
        zeros += read - len;
    }
}

/// The size of a file, and its bytes up to the last one that is not zero. A hole at its end is not
/// read.
pub fn size_and_used_bytes(path: &Path) -> (u64, Vec<u8>) {
    let mut file = File::open(path).expect("a file");
    let mut end = 0;
    loop {
        match seek(&file, SeekFrom::Data(end)) {
            Err(rustix::io::Errno::NXIO) => break,
            data => end = seek(&file, SeekFrom::Hole(data.expect("data"))).expect("a hole"),
        }
    }
    file.rewind().expect("the beginning");
    (file.metadata().expect("a size").len(), without_trailing_zeros(&mut file.take(end)))
}
