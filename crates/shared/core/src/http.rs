//! Finds the content and the end of the body of an HTTP/1 message (RFC 9112, section 6). `httparse` has the syntax.
//!
//! A body may arrive in any parts, and its reader needs constant memory.
//!
//! Deliberately missing: transfer codings other than `chunked`.

use httparse::{EMPTY_HEADER, Header, Status, parse_chunk_size, parse_headers};

use crate::framing::{LineJoiner, take_bytes};

const LINE_END: &[u8] = b"\r\n";

/// Reads one body. The default is that of a request, which is empty unless a header announces more.
#[derive(Debug, Default)]
pub struct BodyReader {
    part: BodyPart,
    lines: LineJoiner,
}

/// Why the end of a body cannot be found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BodyError {
    /// `Content-Length` is no number.
    #[error("invalid `Content-Length`")]
    Length,
    /// A chunk does not begin with a number.
    #[error("invalid chunk size")]
    ChunkSize,
    /// No line break follows a chunk.
    #[error("a chunk does not have its stated size")]
    ChunkEnd,
    /// A line after the last chunk is no header.
    #[error("invalid trailer")]
    Trailer,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum BodyPart {
    /// So many bytes are missing.
    Sized(usize),
    UntilClose,
    ChunkSize,
    /// So many bytes are missing.
    Chunk(usize),
    /// This part of the line break is missing.
    ChunkEnd(&'static [u8]),
    Trailers,
    #[default]
    Complete,
}

impl BodyReader {
    /// Returns the reader for a response, which ends with the connection unless a header announces another end.
    #[must_use]
    pub fn until_close() -> Self {
        Self { part: BodyPart::UntilClose, ..Self::default() }
    }

    /// Notes what a header says about the body. Chunks override a length.
    pub fn note_header(&mut self, header: &Header<'_>) -> Result<(), BodyError> {
        let value = || String::from_utf8_lossy(header.value).to_ascii_lowercase();
        if header.name.eq_ignore_ascii_case("Transfer-Encoding") && value().ends_with("chunked") {
            self.part = BodyPart::ChunkSize;
        } else if header.name.eq_ignore_ascii_case("Content-Length") && self.part != BodyPart::ChunkSize {
            let length = value().parse().map_err(|_| BodyError::Length)?;
            self.part = if length == 0 { BodyPart::Complete } else { BodyPart::Sized(length) };
        }
        Ok(())
    }

    /// Consumes data up to the end of the body, and passes its content on.
    pub fn read(&mut self, data: &mut &[u8], mut on_content: impl FnMut(&[u8])) -> Result<(), BodyError> {
        while !data.is_empty() {
            match &mut self.part {
                BodyPart::Sized(missing) | BodyPart::Chunk(missing) => on_content(take_bytes(data, missing)),
                BodyPart::UntilClose => on_content(std::mem::take(data)),
                BodyPart::ChunkEnd(missing) => {
                    let taken = take_bytes(data, &mut missing.len());
                    *missing = missing.strip_prefix(taken).ok_or(BodyError::ChunkEnd)?;
                }
                BodyPart::ChunkSize | BodyPart::Trailers => self.read_line(data)?,
                BodyPart::Complete => break,
            }
            self.part = match self.part {
                BodyPart::Sized(0) => BodyPart::Complete,
                BodyPart::Chunk(0) => BodyPart::ChunkEnd(LINE_END),
                BodyPart::ChunkEnd([]) => BodyPart::ChunkSize,
                part => part,
            };
        }
        Ok(())
    }

    fn read_line(&mut self, data: &mut &[u8]) -> Result<(), BodyError> {
        let Some(line) = self.lines.take(data) else { return Ok(()) };
        if self.part == BodyPart::ChunkSize {
            self.part = match parse_chunk_size(&[&line, LINE_END].concat()) {
                Ok(Status::Complete((_, 0))) if !line.is_empty() => BodyPart::Trailers,
                Ok(Status::Complete((_, size @ 1..))) => BodyPart::Chunk(size.try_into().unwrap_or(usize::MAX)),
                _ => return Err(BodyError::ChunkSize),
            };
        } else if line.is_empty() {
            self.part = BodyPart::Complete;
        } else {
            with_header(&line, |_| ()).ok_or(BodyError::Trailer)?;
        }
        Ok(())
    }

    /// Returns whether the body has ended.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.part == BodyPart::Complete
    }

    /// Returns whether the body ends with the connection.
    #[must_use]
    pub fn lasts_until_close(&self) -> bool {
        self.part == BodyPart::UntilClose
    }

    /// Returns whether the next byte begins a chunk.
    #[must_use]
    pub fn is_between_chunks(&self) -> bool {
        self.part == BodyPart::ChunkSize && !self.lines.is_within_line()
    }

    /// Returns how many more bytes of content have been announced, by a length or by the current chunk.
    #[must_use]
    pub fn missing_bytes(&self) -> usize {
        if let BodyPart::Sized(missing) | BodyPart::Chunk(missing) = self.part { missing } else { 0 }
    }
}

/// Parses a line without its line break as a header, and passes that on. Returns `None` if it is invalid.
pub fn with_header<T>(line: &[u8], on_header: impl FnOnce(&Header<'_>) -> T) -> Option<T> {
    match parse_headers(&[line, LINE_END, LINE_END].concat(), &mut [EMPTY_HEADER]) {
        Ok(Status::Complete((_, [header]))) => Some(on_header(header)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads a body in parts of this size. Returns its content, and what follows it if it has ended.
    fn read(headers: &[&str], bytes: &str, part_size: usize) -> Result<(String, Option<String>), BodyError> {
        let mut reader = BodyReader::until_close();
        for line in headers {
            with_header(line.as_bytes(), |header| reader.note_header(header)).unwrap()?;
        }
        let mut content = Vec::new();
        let mut rest = Vec::new();
        for mut part in bytes.as_bytes().chunks(part_size) {
            reader.read(&mut part, |bytes| content.extend_from_slice(bytes))?;
            rest.extend_from_slice(part);
        }
        Ok((String::from_utf8(content).unwrap(), reader.is_complete().then(|| String::from_utf8(rest).unwrap())))
    }

    #[test]
    fn a_body_has_the_same_content_and_end_in_parts_of_any_size() {
        let chunked = "1\r\na\r\n2;x=y\r\nbc\r\n0\r\nTrailer: x\r\n\r\nnext";
        for (headers, bytes, content, rest) in [
            (&["Host: x"][..], "abc", "abc", None),
            (&["content-length: 0"], "next", "", Some("next")),
            (&["Content-Length:3"], "abcnext", "abc", Some("next")),
            (&["Content-Length: 4"], "abc", "abc", None),
            (&["Content-Length: 1", "Transfer-Encoding: Chunked"], chunked, "abc", Some("next")),
            (&["Transfer-Encoding: chunked", "Content-Length: 1"], chunked, "abc", Some("next")),
        ] {
            for part_size in 1..=bytes.len() {
                assert_eq!(
                    read(headers, bytes, part_size),
                    Ok((content.into(), rest.map(String::from))),
                    "{headers:?}"
                );
            }
        }
    }

    #[test]
    fn invalid_framing_is_an_error() {
        assert_eq!(read(&["Content-Length: -1"], "", 1), Err(BodyError::Length));
        for (bytes, error) in [
            ("x\r\n", BodyError::ChunkSize),
            ("\r\n", BodyError::ChunkSize),
            ("1\r\nab", BodyError::ChunkEnd),
            ("0\r\nabc\r\n", BodyError::Trailer),
        ] {
            assert_eq!(read(&["Transfer-Encoding: chunked"], bytes, 1), Err(error), "{bytes:?}");
        }
    }
}
