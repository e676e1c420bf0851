//! Parses the requests of the endpoint, and encodes its responses.

use httparse::{EMPTY_HEADER, Header, Request, Status};
use splitbrain_core::http::BodyReader;
use splitbrain_core::wire::drive::{DriveResponse, DriveStatus, URL_VARIABLE};

/// The size limit of a request, with its headers.
const MAX_REQUEST_BYTES: usize = 64 * 1024;
const MAX_HEADERS: usize = 100;

/// Tells a client that has sent `Expect: 100-continue` to send the body.
pub const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";

/// A request that is valid so far.
#[derive(Debug, PartialEq, Eq)]
pub enum Parsed {
    Partial { expects_continue: bool },
    Complete(String),
}

/// Parses all that a connection has received. The error is the response to an invalid request.
pub fn parse(bytes: &[u8], path: &str) -> Result<Parsed, DriveResponse> {
    if bytes.len() > MAX_REQUEST_BYTES {
        return Err(too_large());
    }
    let mut headers = [EMPTY_HEADER; MAX_HEADERS];
    let mut request = Request::new(&mut headers);
    let Status::Complete(head_length) = request.parse(bytes).map_err(malformed)? else {
        return Ok(Parsed::Partial { expects_continue: false });
    };
    check_target(&request, path)?;
    check_framing(request.headers)?;
    let Some(body) = read_body(request.headers, &bytes[head_length..])? else {
        let expects_continue = header(request.headers, "Expect")?.is_some_and(|value| value == "100-continue");
        return Ok(Parsed::Partial { expects_continue });
    };
    let text = String::from_utf8(body).map_err(|_| bad_request("the body of the request is not valid UTF-8"))?;
    Ok(Parsed::Complete(text))
}

fn check_target(request: &Request<'_, '_>, path: &str) -> Result<(), DriveResponse> {
    if request.path.is_none_or(|requested| requested.trim_end_matches('/') != path) {
        let text = format!("the request has a wrong path; use the whole of ${URL_VARIABLE}, and append nothing");
        return Err(DriveResponse::new(DriveStatus::NotFound, &text));
    }
    if request.method != Some("POST") {
        let text = "the request must be a POST, with script lines as its body";
        return Err(DriveResponse::new(DriveStatus::MethodNotAllowed, text));
    }
    Ok(())
}

/// Returns the value of a header in lowercase.
fn header(headers: &[Header<'_>], name: &str) -> Result<Option<String>, DriveResponse> {
    let mut matches = headers.iter().filter(|header| header.name.eq_ignore_ascii_case(name));
    let first = matches.next();
    if matches.next().is_some() {
        return Err(malformed(format_args!("`{name}` appears twice")));
    }
    Ok(first.map(|header| String::from_utf8_lossy(header.value).trim().to_ascii_lowercase()))
}

/// Rejects a request whose body could be mistaken for an empty or a shorter one.
fn check_framing(headers: &[Header<'_>]) -> Result<(), DriveResponse> {
    match (header(headers, "Content-Length")?, header(headers, "Transfer-Encoding")?.as_deref()) {
        (Some(_), None) | (None, Some("chunked")) => Ok(()),
        _ => Err(bad_request("the request needs either `Content-Length` or `Transfer-Encoding: chunked`")),
    }
}

/// Returns `None` if the body is incomplete.
fn read_body(headers: &[Header<'_>], mut bytes: &[u8]) -> Result<Option<Vec<u8>>, DriveResponse> {
    let mut reader = BodyReader::default();
    headers.iter().try_for_each(|header| reader.note_header(header)).map_err(malformed)?;
    let mut body = Vec::new();
    reader.read(&mut bytes, |content| body.extend_from_slice(content)).map_err(malformed)?;
    if reader.missing_bytes().saturating_add(body.len()) > MAX_REQUEST_BYTES {
        return Err(too_large());
    }
    check_surplus(bytes)?;
    Ok(reader.is_complete().then_some(body))
}

/// Checks the bytes after a request. Some clients add a newline.
pub fn check_surplus(bytes: &[u8]) -> Result<(), DriveResponse> {
    if bytes.trim_ascii().is_empty() {
        return Ok(());
    }
    Err(bad_request("data follows the request; give its length in bytes, and send one request per connection"))
}

/// Returns the response to a request whose rest can no longer come.
pub fn truncated() -> DriveResponse {
    bad_request("the request is incomplete; check its `Content-Length`, and wait for the response")
}

fn too_large() -> DriveResponse {
    let text = format!("the request is larger than {} KiB; send fewer lines at once", MAX_REQUEST_BYTES / 1024);
    DriveResponse::new(DriveStatus::ContentTooLarge, &text)
}

fn malformed(why: impl std::fmt::Display) -> DriveResponse {
    bad_request(&format!("the request is not valid HTTP/1.1: {why}"))
}

fn bad_request(text: &str) -> DriveResponse {
    DriveResponse::new(DriveStatus::BadRequest, text)
}

/// Returns the bytes of a response.
pub fn encode(response: &DriveResponse) -> Vec<u8> {
    let status = match response.status {
        DriveStatus::Ok => "200 OK",
        DriveStatus::BadRequest => "400 Bad Request",
        DriveStatus::NotFound => "404 Not Found",
        DriveStatus::MethodNotAllowed => "405 Method Not Allowed",
        DriveStatus::Conflict => "409 Conflict",
        DriveStatus::ContentTooLarge => "413 Content Too Large",
    };
    let body: String = response.lines.iter().flat_map(|line| [line, "\n"]).collect();
    let headers = "Allow: POST\r\nConnection: close\r\nContent-Type: text/plain; charset=utf-8";
    format!("HTTP/1.1 {status}\r\n{headers}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).into_bytes()
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::Draw;

    use super::*;

    const VALID: [&[u8]; 4] = [
        b"POST /p HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\nheal",
        b"POST /p/ HTTP/1.0\ncontent-length:4\n\nheal",
        b"POST /p HTTP/1.1\r\nTransfer-Encoding: Chunked\r\n\r\n1\r\nh\r\n3;x=y\r\neal\r\n0\r\n\r\n",
        b"POST /p HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nheal\r\n0\r\nTrailer: x\r\n\r\n",
    ];

    #[test]
    fn a_request_is_partial_until_its_last_byte() {
        for request in VALID {
            for length in 0..request.len() {
                assert_eq!(parse(&request[..length], "/p"), Ok(Parsed::Partial { expects_continue: false }));
            }
            assert_eq!(parse(request, "/p"), Ok(Parsed::Complete("heal".to_owned())));
        }
    }

    #[test]
    fn each_invalid_request_names_its_error() {
        let post = |rest: &[u8]| [b"POST /p HTTP/1.1\r\n", rest].concat();
        for (request, status, text) in [
            (b"cut s1 s2\n".to_vec(), DriveStatus::BadRequest, "not valid HTTP"),
            (b"GET /p HTTP/1.1\r\n\r\n".to_vec(), DriveStatus::MethodNotAllowed, "POST"),
            (b"POST / HTTP/1.1\r\n\r\n".to_vec(), DriveStatus::NotFound, "wrong path"),
            (post(b"\r\nheal"), DriveStatus::BadRequest, "needs either"),
            (post(b"Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"), DriveStatus::BadRequest, "needs either"),
            (post(b"Transfer-Encoding: gzip\r\n\r\n"), DriveStatus::BadRequest, "needs either"),
            (post(b"Content-Length: 1\r\nContent-Length: 2\r\n\r\n"), DriveStatus::BadRequest, "twice"),
            (post(b"Content-Length: -1\r\n\r\n"), DriveStatus::BadRequest, "invalid `Content-Length`"),
            (post(b"Content-Length: 7\r\n\r\nkill s12"), DriveStatus::BadRequest, "data follows"),
            (post(b"Content-Length: 1\r\n\r\n\xff"), DriveStatus::BadRequest, "UTF-8"),
            (post(b"Content-Length: 65537\r\n\r\n"), DriveStatus::ContentTooLarge, "64 KiB"),
            (post(&[b'x'; MAX_REQUEST_BYTES]), DriveStatus::ContentTooLarge, "64 KiB"),
            (post(b"Transfer-Encoding: chunked\r\n\r\nffffffffffffffff\r\n"), DriveStatus::ContentTooLarge, "64 KiB"),
            (post(b"Transfer-Encoding: chunked\r\n\r\n1\r\nheal"), DriveStatus::BadRequest, "stated size"),
        ] {
            let error = parse(&request, "/p").unwrap_err();
            assert!(error.status == status && error.lines[0].contains(text), "{text}: {error:?}");
        }
    }

    #[test]
    fn a_request_with_one_changed_byte_never_has_a_shorter_body() {
        for seed in 0..20_000 {
            let draw = |name, bound| Draw::of(seed).named(name).below(bound as u64) as usize;
            let mut request = VALID[draw("request", VALID.len())].to_vec();
            let index = draw("index", request.len());
            request[index] = draw("byte", 256) as u8;
            if let Ok(Parsed::Complete(body)) = parse(&request, "/p") {
                assert!(body.len() >= 4, "{}", request.escape_ascii());
            }
        }
    }
}
