//! The compressions of the OCI specification: gzip and zstd. The content tells which, because the archives of Docker
//! name no media types.

use std::io::{self, BufRead, Read};

use flate2::bufread::MultiGzDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Compression {
    None,
    Gzip,
    Zstd,
}

impl Compression {
    /// Looks at the start of a stream, without consuming it.
    pub fn of(stream: &mut dyn BufRead) -> io::Result<Self> {
        match stream.fill_buf()? {
            [0x1f, 0x8b, 8, ..] => Ok(Self::Gzip),
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Ok(Self::Zstd),
            [0xfd, b'7', b'z', b'X', b'Z', ..] | [b'B', b'Z', b'h', _, b'1', b'A', b'Y', ..] => {
                Err(io::Error::other("it is compressed with xz or bzip2; use gzip, zstd or no compression"))
            }
            _ => Ok(Self::None),
        }
    }

    pub fn decode<'a>(self, stream: &'a mut dyn BufRead) -> Box<dyn Read + 'a> {
        match self {
            Self::None => Box::new(stream),
            Self::Gzip => Box::new(MultiGzDecoder::new(stream)),
            Self::Zstd => Box::new(ZstdFrames { stream, decoder: FrameDecoder::new() }),
        }
    }
}

/// Decodes any number of frames. A layer in the format `zstd:chunked` has one for each file, and skippable ones.
struct ZstdFrames<'a> {
    stream: &'a mut dyn BufRead,
    decoder: FrameDecoder,
}

impl ZstdFrames<'_> {
    fn begin_frame(&mut self) -> io::Result<()> {
        match self.decoder.reset(&mut self.stream) {
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame { length, .. })) => {
                io::copy(&mut (&mut self.stream).take(length.into()), &mut io::sink()).map(drop)
            }
            result => result.map_err(invalid_zstd),
        }
    }
}

impl Read for ZstdFrames<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.decoder.can_collect() == 0 {
            if !self.decoder.is_finished() {
                self.decoder
                    .decode_blocks(&mut self.stream, BlockDecodingStrategy::UptoBlocks(1))
                    .map_err(invalid_zstd)?;
            } else if self.stream.fill_buf()?.is_empty() {
                return Ok(0);
            } else {
                self.begin_frame()?;
            }
        }
        self.decoder.read(buffer)
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is an argument of `map_err`")]
fn invalid_zstd(error: FrameDecoderError) -> io::Error {
    io::Error::other(format!("its zstd data is truncated or damaged: {error}"))
}
