//! One reader for the compression methods that an archive may have.

use std::io::{self, BufRead, Read};

use raftlog_store::detect::Packing;
use raftlog_vfs::check_memory;

/// The largest window that zstd's own program writes, with `--long=31`. A decoder touches only as
/// much of its window as it has decoded.
const WINDOW_BITS_MAX: u32 = 31;

/// Decompresses one member, and reads nothing after it.
pub(super) enum Decoder<R: BufRead> {
    Gzip(flate2::bufread::GzDecoder<R>),
    Zstd(zstd::Decoder<'static, R>),
    Xz(liblzma::bufread::XzDecoder<R>),
    Bzip2(bzip2::bufread::BzDecoder<R>),
}

impl<R: BufRead> Decoder<R> {
    pub fn new(packing: Packing, mut source: R) -> io::Result<Decoder<R>> {
        Ok(match packing {
            Packing::Gzip => Decoder::Gzip(flate2::bufread::GzDecoder::new(source)),
            Packing::Zstd => {
                // zstd's errors have no kind, so a failed allocation would look like damage.
                check_memory(zstd_window_bytes(source.fill_buf()?))?;
                let mut decoder = zstd::Decoder::with_buffer(source)?.single_frame();
                decoder.window_log_max(WINDOW_BITS_MAX)?;
                Decoder::Zstd(decoder)
            }
            Packing::Xz => {
                let stream = liblzma::stream::Stream::new_stream_decoder(1 << WINDOW_BITS_MAX, 0)?;
                Decoder::Xz(liblzma::bufread::XzDecoder::new_stream(source, stream))
            }
            Packing::Bzip2 => Decoder::Bzip2(bzip2::bufread::BzDecoder::new(source)),
            _ => return Err(io::ErrorKind::Unsupported.into()),
        })
    }

    pub fn get_ref(&self) -> &R {
        match self {
            Decoder::Gzip(decoder) => decoder.get_ref(),
            Decoder::Zstd(decoder) => decoder.get_ref(),
            Decoder::Xz(decoder) => decoder.get_ref(),
            Decoder::Bzip2(decoder) => decoder.get_ref(),
        }
    }
}

/// The memory for the window of the zstd frame that begins with `head` (RFC 8878, 3.1.1.1). 0 if the
/// decoder will not allocate one.
fn zstd_window_bytes(head: &[u8]) -> usize {
    const SINGLE_SEGMENT: u8 = 1 << 5;
    let [0x28, _, _, _, flags, window, ..] = *head else { return 0 };
    let content = zstd::zstd_safe::get_frame_content_size(head).ok().flatten().unwrap_or(u64::MAX);
    let eighth = 1u64 << (7 + (window >> 3));
    let window =
        if flags & SINGLE_SEGMENT == 0 { eighth * u64::from(8 + (window & 7)) } else { content };
    if window > 1 << WINDOW_BITS_MAX {
        return 0;
    }
    window.min(content).try_into().unwrap_or(0)
}

impl<R: BufRead> Read for Decoder<R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        match self {
            Decoder::Gzip(decoder) => decoder.read(buf),
            Decoder::Zstd(decoder) => decoder.read(buf),
            Decoder::Xz(decoder) => decoder.read(buf).map_err(|error| {
                match error.get_ref().and_then(|cause| cause.downcast_ref()) {
                    Some(liblzma::stream::Error::Mem) => {
                        io::Error::new(io::ErrorKind::OutOfMemory, error)
                    }
                    _ => error,
                }
            }),
            Decoder::Bzip2(decoder) => decoder.read(buf),
        }
    }
}
