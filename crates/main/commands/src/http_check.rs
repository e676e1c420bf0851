//! Finds the errors in the HTTP requests and the patterns that describe a system.

use splitbrain_core::base::NodeName;
use splitbrain_core::base::placeholders::fill_in_with_sums;
use splitbrain_core::http_request::HttpRequest;
use splitbrain_core::store::Operation;
use splitbrain_script::{Diagnostic, OutputPattern, SourceSpan};

const EXAMPLE: &str = "for example: PUT http://{name}:8080/kv/{key} body={value}";

/// Returns the error in the words of an option, if they are meant as an HTTP request.
pub fn check_http_request(option: &str, words: &[String], place: SourceSpan) -> Option<Diagnostic> {
    if !HttpRequest::is_meant_by(words) {
        return None;
    }
    let invalid = |reason: String| {
        Some(Diagnostic::new(format!("invalid HTTP request in `{option}`: {reason}"), place).help(EXAMPLE))
    };
    let request = match HttpRequest::parse(words) {
        Ok(request) => request,
        Err(error) => return invalid(error.to_string()),
    };
    if !request.is_for_own_node() {
        return invalid(
            "it goes to one server at a time, so its host must be `{name}`, `{address}` or `localhost`".into(),
        );
    }
    let at_first_server = |text| fill_in_with_sums(text, NodeName::server(1)).replace("{address}", "a");
    if at_first_server(&request.port).parse::<u16>().is_err() {
        return invalid(format!("`{}` is not a port", request.port));
    }
    let mut ok = at_first_server(request.ok.as_ref()?);
    let put = Operation::Put { key: "k".into(), value: "v".into() };
    for sample in [put, Operation::Cas { key: "k".into(), from: "f".into(), to: "t".into() }] {
        ok = sample.fill_in(&ok, OutputPattern::escape);
    }
    check_pattern("ok", &ok, place)
}

/// Refuses a regular expression that is invalid, or that cannot tell one response from another.
pub fn check_pattern(option: &str, text: &str, place: SourceSpan) -> Option<Diagnostic> {
    let reason = match OutputPattern::new(text) {
        Ok(pattern) if pattern.is_match("") && pattern.is_match("\0") => "it matches every response".to_owned(),
        Ok(_) => return None,
        Err(reason) => reason,
    };
    Some(Diagnostic::new(format!("invalid regular expression in `{option}`"), place).help(reason))
}
