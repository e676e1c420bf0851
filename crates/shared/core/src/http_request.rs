//! An HTTP request that a system file gives in place of a command, such as `GET http://{name}:80/{key} field=value`.
//!
//! Scripts check such words, and splitbrain-supervisor sends the request to the server of its own node.
//!
//! Deliberately missing: TLS, other hosts, and following redirects. Each would hide which server has responded.

/// The methods that make a command line a request.
const METHODS: [&str; 5] = ["GET", "PUT", "POST", "PATCH", "DELETE"];
/// The hosts that mean the loopback address.
const LOOPBACK_HOSTS: [&str; 2] = ["localhost", "127.0.0.1"];
/// The hosts that mean the server's own address.
const OWN_HOSTS: [&str; 2] = ["{name}", "{address}"];

/// A request whose texts may contain placeholders.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HttpRequest {
    /// Its method.
    pub method: String,
    /// The host of its URL.
    pub host: String,
    /// The port of its URL.
    pub port: String,
    /// The path and the query of its URL.
    pub target: String,
    /// Additional headers, such as `Accept: text/plain`.
    pub headers: Vec<String>,
    /// Its body.
    pub body: Option<(BodyFormat, String)>,
    /// The part of a JSON response that counts, as names and indexes with dots between them.
    pub field: Option<String>,
    /// The regular expression that the response must match to be a success.
    pub ok: Option<String>,
}

/// The format of a body, which decides how keys and values are escaped in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyFormat {
    /// They are inserted unchanged.
    Plain,
    /// They are inserted as the content of JSON strings.
    Json,
    /// They are inserted with percent-encoding.
    Form,
}

/// Why words that begin like a request are not one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRequest {
    /// Its URL is missing, or has another scheme.
    #[error("the method must be followed by a URL that begins with `http://`; for TLS, use a command such as curl")]
    Url,
    /// It has this word, which is not an option.
    #[error(
        "`{0}` is not one of `body=`, `json=`, `form=`, `header=`, `field=` and `ok=`; put a text with spaces in single quotes"
    )]
    UnknownOption(String),
    /// It has two bodies, or this option twice.
    #[error("`{0}=` repeats an earlier option")]
    RepeatedOption(String),
    /// It has this header without a value.
    #[error("the header `{0}` is not of the form `NAME: VALUE`")]
    Header(String),
}

impl HttpRequest {
    /// Returns whether a command line is meant as a request.
    #[must_use]
    pub fn is_meant_by(words: &[String]) -> bool {
        words.first().is_some_and(|word| METHODS.contains(&word.as_str()))
    }

    /// Parses words that are [meant](Self::is_meant_by) as a request.
    ///
    /// # Errors
    /// They do not describe one.
    pub fn parse(words: &[String]) -> Result<Self, InvalidRequest> {
        let [method, url, options @ ..] = words else { return Err(InvalidRequest::Url) };
        let rest = url.strip_prefix("http://").ok_or(InvalidRequest::Url)?;
        let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let (host, port) = authority.split_once(':').unwrap_or((authority, "80"));
        let mut request = Self {
            method: method.clone(),
            host: host.to_owned(),
            port: port.to_owned(),
            target: if target.starts_with('/') { target.to_owned() } else { format!("/{target}") },
            ..Self::default()
        };
        for option in options {
            request.add_option(option)?;
        }
        Ok(request)
    }

    fn add_option(&mut self, word: &str) -> Result<(), InvalidRequest> {
        let unknown = || InvalidRequest::UnknownOption(word.to_owned());
        let (name, value) = word.split_once('=').ok_or_else(unknown)?;
        let value = value.to_owned();
        let is_repeated = match name {
            "body" => self.body.replace((BodyFormat::Plain, value)).is_some(),
            "json" => self.body.replace((BodyFormat::Json, value)).is_some(),
            "form" => self.body.replace((BodyFormat::Form, value)).is_some(),
            "field" => self.field.replace(value).is_some(),
            "ok" => self.ok.replace(value).is_some(),
            "header" if !value.contains(':') => return Err(InvalidRequest::Header(value)),
            "header" => {
                self.headers.push(value);
                false
            }
            _ => return Err(unknown()),
        };
        if is_repeated { Err(InvalidRequest::RepeatedOption(name.to_owned())) } else { Ok(()) }
    }

    /// Returns whether the request goes to the loopback address, and not to the address of the node.
    #[must_use]
    pub fn is_for_loopback(&self) -> bool {
        LOOPBACK_HOSTS.contains(&self.host.as_str())
    }

    /// Returns whether the URL, before its placeholders are expanded, names the node at which the request is made.
    #[must_use]
    pub fn is_for_own_node(&self) -> bool {
        self.is_for_loopback() || OWN_HOSTS.contains(&self.host.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<HttpRequest, InvalidRequest> {
        HttpRequest::parse(&shlex::split(line).unwrap())
    }

    #[test]
    fn a_url_has_a_default_port_and_path() {
        for (url, expected) in [
            ("http://{name}:{id+80}/a/{key}?b=c:d", ["{name}", "{id+80}", "/a/{key}?b=c:d"]),
            ("http://localhost", ["localhost", "80", "/"]),
            ("http://localhost:1?key={key}", ["localhost", "1", "/?key={key}"]),
        ] {
            let request = parse(&format!("GET {url}")).unwrap();
            assert_eq!([request.host, request.port, request.target], expected);
        }
    }

    #[test]
    fn a_word_that_would_be_ignored_is_an_error() {
        assert_eq!(parse("GET"), Err(InvalidRequest::Url));
        assert_eq!(parse("GET https://localhost"), Err(InvalidRequest::Url));
        assert_eq!(parse("PUT http://localhost {value}"), Err(InvalidRequest::UnknownOption("{value}".into())));
        assert_eq!(parse("PUT http://localhost body=a json=b"), Err(InvalidRequest::RepeatedOption("json".into())));
        assert_eq!(parse("PUT http://localhost header=a"), Err(InvalidRequest::Header("a".into())));
    }
}
