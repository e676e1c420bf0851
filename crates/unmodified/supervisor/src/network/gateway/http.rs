//! Sends the HTTP requests of a system file, and reads the responses of HTTP servers.
//!
//! Each request has its own connection, as with curl, because an idle one would block a server with one thread. A
//! request with the header `Connection: keep-alive` leaves it open.

use std::borrow::Cow;

use httparse::{EMPTY_HEADER, Response, Status};
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value as Json;
use splitbrain_core::base::byte_text::text_of_bytes;
use splitbrain_core::base::user_json;
use splitbrain_core::http::BodyReader;
use splitbrain_core::http_request::{BodyFormat, HttpRequest};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::ErrorCode;

use super::client_commands::{ResultPatterns, compile, value_in};
use super::conversation::{Conversation, Encoding, Failure, GatewayAnswer, Turn};

const MAX_HEADERS: usize = 100;
/// All but the unreserved characters of RFC 3986, section 2.3.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// What cannot be part of a request line.
const OUTSIDE_OF_TARGET: &AsciiSet = &CONTROLS.add(b' ');
/// The redirects after which a client must repeat the request, so that it had no effect (RFC 9110, section 15.4).
const REDIRECTS: [u16; 3] = [301, 307, 308];
const NOT_FOUND: u16 = 404;
/// "Conflict" and "Precondition Failed".
const MISMATCHES: [u16; 2] = [409, 412];

/// A complete response.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct HttpResponse {
    pub status: u16,
    pub body: Vec<u8>,
}

/// Reads a response in parts.
#[derive(Default)]
pub(super) struct ResponseReader {
    /// Present after the head.
    started: Option<(HttpResponse, BodyReader)>,
}

impl ResponseReader {
    /// Consumes what has been received. Returns the response once it is complete.
    pub fn read(&mut self, received: &mut Vec<u8>, is_all: bool) -> Result<Option<HttpResponse>, Failure> {
        while self.started.is_none() {
            if !self.read_head(received)? {
                return Ok(None);
            }
        }
        let (response, reader) = self.started.as_mut().expect("the head has been read");
        let result = reader.read(&mut &received[..], |content| response.body.extend_from_slice(content));
        result.map_err(|_| Failure::not_understood("has an invalid HTTP body", received))?;
        received.clear();
        let is_complete = reader.is_complete() || is_all && reader.lasts_until_close();
        Ok(self.started.take_if(|_| is_complete).map(|(response, _)| response))
    }

    /// Consumes a head, and returns whether it was complete. That of an interim response starts nothing.
    fn read_head(&mut self, received: &mut Vec<u8>) -> Result<bool, Failure> {
        let invalid = || Failure::not_understood("is not HTTP", received);
        let mut headers = [EMPTY_HEADER; MAX_HEADERS];
        let mut head = Response::new(&mut headers);
        let Status::Complete(length) = head.parse(received).map_err(|_| invalid())? else { return Ok(false) };
        let status = head.code.expect("the head is complete");
        let mut reader = BodyReader::until_close();
        head.headers.iter().try_for_each(|header| reader.note_header(header)).map_err(|_| invalid())?;
        received.drain(..length);
        // These responses have no body, whatever their headers say (RFC 9112, section 6.3).
        self.started = match status {
            ..200 => None,
            204 | 304 => Some((HttpResponse { status, body: Vec::new() }, BodyReader::default())),
            _ => Some((HttpResponse { status, body: Vec::new() }, reader)),
        };
        Ok(true)
    }
}

/// What a request is for.
pub(super) enum Purpose {
    Operation(Operation, Encoding, ResultPatterns),
    /// It stands for a command, and its response for the output.
    Output,
}

/// A request of a system file.
pub(super) struct HttpCall {
    request: HttpRequest,
    purpose: Purpose,
    reader: ResponseReader,
}

impl HttpCall {
    pub fn new(request: HttpRequest, purpose: Purpose) -> Self {
        Self { request, purpose, reader: ResponseReader::default() }
    }

    fn fill_in(&self, template: &str, escape: fn(&str) -> String) -> String {
        match &self.purpose {
            Purpose::Operation(operation, ..) => operation.fill_in(template, escape),
            Purpose::Output => template.to_owned(),
        }
    }

    fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.request.headers.iter().filter_map(|header| header.split_once(':'));
        headers.find(|(given, _)| given.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
    }

    fn answer(&self, response: &HttpResponse) -> Result<GatewayAnswer, Failure> {
        let body = text_of_bytes(&response.body);
        let Purpose::Operation(operation, encoding, patterns) = &self.purpose else {
            return self.result(response.status, &body).map(|result| GatewayAnswer::Output(output_of(&result)));
        };
        let described = describe(response.status, &body);
        let is_success = (200..300).contains(&response.status);
        if let Some(failure) = patterns.failure_in(operation, if is_success { &body } else { &described }) {
            return Err(failure);
        }
        match (operation, response.status) {
            (Operation::Get { .. } | Operation::Cas { .. }, NOT_FOUND) => {
                return Err(Failure { code: ErrorCode::KEY_DOES_NOT_EXIST, text: described });
            }
            (Operation::Cas { .. }, status) if MISMATCHES.contains(&status) => {
                return Err(Failure { code: ErrorCode::PRECONDITION_FAILED, text: described });
            }
            _ => {}
        }
        Ok(GatewayAnswer::Value(match self.result(response.status, &body)? {
            Selected::Field(Json::Null) => None,
            selected => value_in(&selected.text(), *encoding),
        }))
    }

    /// Returns the part of a successful response that counts.
    fn result<'b>(&self, status: u16, body: &'b str) -> Result<Selected<'b>, Failure> {
        if REDIRECTS.contains(&status) {
            return Err(Failure::refused(describe(status, body)));
        }
        if !(200..300).contains(&status) {
            return Err(Failure::unknown(describe(status, body)));
        }
        let selected = match &self.request.field {
            Some(path) => Selected::Field(field_in(body, path)?),
            None => Selected::Body(body),
        };
        match &self.request.ok {
            Some(ok) if !compile(&self.fill_in(ok, regex::escape))?.is_match(&selected.text()) => {
                let problem = match &self.request.field {
                    Some(_) => format!("has a `field` that does not match `ok={ok}`"),
                    None => format!("does not match `ok={ok}`"),
                };
                Err(Failure::not_understood(&problem, body.as_bytes()))
            }
            _ => Ok(selected),
        }
    }
}

impl Conversation for HttpCall {
    fn request(&self) -> Vec<u8> {
        let HttpRequest { method, host, port, target, headers, body, .. } = &self.request;
        let target = self.fill_in(&utf8_percent_encode(target, OUTSIDE_OF_TARGET).to_string(), percent_encoded);
        let mut defaults = vec![("Host", format!("{host}:{port}")), ("Connection", "close".to_owned())];
        let mut content = String::new();
        if let Some((format, template)) = body {
            let (media_type, escape): (_, fn(&str) -> String) = match format {
                BodyFormat::Plain => ("text/plain; charset=utf-8", str::to_owned),
                BodyFormat::Json => ("application/json", json_escaped),
                BodyFormat::Form => ("application/x-www-form-urlencoded", percent_encoded),
            };
            content = self.fill_in(template, escape);
            defaults.push(("Content-Type", media_type.to_owned()));
        }
        if body.is_some() || method != "GET" {
            defaults.push(("Content-Length", content.len().to_string()));
        }
        defaults.retain(|(name, _)| self.header(name).is_none());
        let mut lines = vec![format!("{method} {target} HTTP/1.1")];
        lines.extend(defaults.iter().map(|(name, value)| format!("{name}: {value}")));
        lines.extend(headers.iter().map(|header| self.fill_in(header, str::to_owned)));
        format!("{}\r\n\r\n{content}", lines.join("\r\n")).into_bytes()
    }

    fn read(&mut self, received: &mut Vec<u8>, is_all: bool) -> Result<Turn, Failure> {
        let Some(response) = self.reader.read(received, is_all)? else { return Ok(Turn::Wait) };
        self.answer(&response).map(Turn::Done)
    }

    fn keeps_connection(&self) -> bool {
        self.header("Connection").is_some_and(|value| value.eq_ignore_ascii_case("keep-alive"))
    }
}

/// The part of a response that counts.
enum Selected<'b> {
    Body(&'b str),
    Field(Json),
}

impl Selected<'_> {
    fn text(&self) -> Cow<'_, str> {
        match self {
            Self::Body(text) => Cow::Borrowed(text),
            Self::Field(json) => user_json::as_text(json),
        }
    }
}

/// Returns what a command would print. Each element of a JSON array gets a line, as each block of a chain must.
fn output_of(selected: &Selected<'_>) -> String {
    let text = selected.text();
    match user_json::parse(&text) {
        Ok(Json::Array(elements)) => {
            elements.iter().map(|it| user_json::as_text(it).replace('\n', "\\n") + "\n").collect()
        }
        Ok(_) | Err(_) => text.into_owned(),
    }
}

fn field_in(body: &str, path: &str) -> Result<Json, Failure> {
    let mut json = user_json::parse(body).map_err(|_| Failure::not_understood("is not JSON", body.as_bytes()))?;
    let pointer: String =
        path.split('.').map(|name| format!("/{}", name.replace('~', "~0").replace('/', "~1"))).collect();
    let field = json.pointer_mut(&pointer).map(Json::take);
    field.ok_or_else(|| Failure::not_understood(&format!("has no field `{path}`"), body.as_bytes()))
}

fn describe(status: u16, body: &str) -> String {
    format!("HTTP status {status}: {}", body.trim())
}

fn percent_encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

fn json_escaped(text: &str) -> String {
    let string = Json::from(text).to_string();
    string[1..string.len() - 1].to_owned()
}

#[cfg(test)]
mod tests {
    use splitbrain_core::store::Value;

    use super::*;

    fn call(line: &str, operation: Operation) -> HttpCall {
        let words: Vec<_> = line.split(' ').map(str::to_owned).collect();
        let purpose = Purpose::Operation(operation, Encoding::Text, ResultPatterns::default());
        HttpCall::new(HttpRequest::parse(&words).unwrap(), purpose)
    }

    #[test]
    fn keys_and_values_are_escaped_for_their_place() {
        for (option, content) in
            [("body={value}", "\"é &"), ("json={value}", "\\\"é &"), ("form={value}", "%22%C3%A9%20%26")]
        {
            let put = Operation::Put { key: "a/{value}?".into(), value: "\"é &".into() };
            let request = String::from_utf8(call(&format!("PUT http://s1/{{key}} {option}"), put).request()).unwrap();
            assert!(request.starts_with("PUT /a%2F%7Bvalue%7D%3F HTTP/1.1\r\nHost: s1:80\r\n"), "{request}");
            assert!(request.ends_with(&format!("Content-Length: {}\r\n\r\n{content}", content.len())), "{request}");
        }
    }

    #[test]
    fn only_a_404_or_null_is_a_missing_key() {
        let value = |text| Ok(Turn::Done(GatewayAnswer::Value(Some(Value::text(text)))));
        for (status, body, expected) in [
            (200, r#"{"a":[{"b":"blue"}]}"#, value("blue")),
            (200, r#"{"a":[{"b":17}]}"#, value("17")),
            (200, r#"{"a":[{"b":null}]}"#, Ok(Turn::Done(GatewayAnswer::Value(None)))),
            (404, "", Err(ErrorCode::KEY_DOES_NOT_EXIST)),
            (200, r#"{"error":"no leader"}"#, Err(ErrorCode::NOT_UNDERSTOOD)),
            (200, "<html>", Err(ErrorCode::NOT_UNDERSTOOD)),
            (500, r#"{"a":[{"b":"blue"}]}"#, Err(ErrorCode::CRASH)),
            (307, "", Err(ErrorCode::TEMPORARILY_UNAVAILABLE)),
        ] {
            let mut read = call("GET http://s1/{key} field=a.0.b", Operation::Get { key: "k".into() });
            let turn = read.read(&mut format!("HTTP/1.0 {status} X\r\n\r\n{body}").into(), true);
            assert_eq!(turn.map_err(|failure| failure.code), expected, "{status} {body}");
        }
    }

    #[test]
    fn a_response_counts_when_it_is_whole() {
        for (text, status, body) in [
            ("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nab", 200, "ab"),
            (
                "HTTP/1.1 100 X\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n",
                200,
                "a",
            ),
            ("HTTP/1.1 204 No Content\r\n\r\n", 204, ""),
        ] {
            let mut reader = ResponseReader::default();
            let mut received = Vec::new();
            let mut results = Vec::new();
            for byte in text.bytes() {
                received.push(byte);
                results.push(reader.read(&mut received, false).unwrap());
            }
            assert_eq!(results.pop().unwrap(), Some(HttpResponse { status, body: body.into() }));
            assert!(results.iter().all(Option::is_none));
        }
    }

    #[test]
    fn a_truncated_or_invalid_response_is_no_result() {
        let read = |text: &str| ResponseReader::default().read(&mut text.into(), true);
        assert_eq!(read("HTTP/1.0 200 OK\r\nContent-Length: 9\r\n\r\n{}"), Ok(None));
        assert_eq!(read("-ERR\r\n").unwrap_err().code, ErrorCode::NOT_UNDERSTOOD);
    }
}
