//! One reader for the compression methods that an archive may have.

use std::io::{self, BufRead, Read};

use crate::store::detect::Packing;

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
    pub fn new(packing: Packing, source: R) -> io::Result<Decoder<R>> {
        Ok(match packing {
            Packing::Gzip => Decoder::Gzip(flate2::bufread::GzDecoder::new(source)),
            Packing::Zstd => {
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

impl<R: BufRead> Read for Decoder<R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        match self {
            Decoder::Gzip(decoder) => decoder.read(buf),
            Decoder::Zstd(decoder) => decoder.read(buf),
            Decoder::Xz(decoder) => decoder.read(buf),
            Decoder::Bzip2(decoder) => decoder.read(buf),
        }
    }
}
