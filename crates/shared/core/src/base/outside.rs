//! Services outside of a run that programs with a network of their own may use, as scripts write them: `pypi.org:443`,
//! `db=localhost:5432`, `db:15432=localhost:5432`.

use std::net::IpAddr;
use std::str::FromStr;

use crate::base::NodeName;

/// A service outside of a run, with the address at which nodes reach it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutsideService {
    /// The host name that nodes use for the service.
    pub name: String,
    /// The TCP port that nodes connect to.
    pub port: u16,
    /// The real host: a name that this machine can resolve, or an IP address.
    pub host: String,
    /// The TCP port of the service at the real host.
    pub host_port: u16,
}

/// The reason why a string names no outside service.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OutsideServiceError {
    /// The text does not have the form of a service.
    #[error("expected HOST:PORT or NAME=HOST:PORT, found `{0}`; separate services with spaces")]
    Form(String),
    /// The name already has a meaning for nodes.
    #[error("inside a node, `{name}` refers to {what}; give the service another name, such as db={service}")]
    TakenName {
        /// The name.
        name: String,
        /// What the name already stands for.
        what: &'static str,
        /// The service as it was written, without a name.
        service: String,
    },
}

impl FromStr for OutsideService {
    type Err = OutsideServiceError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let malformed = || OutsideServiceError::Form(text.to_owned());
        let (alias, service) = match text.split_once('=') {
            Some((alias, service)) => (Some(alias), service),
            None => (None, text),
        };
        // The last colon, since an IPv6 address has colons of its own.
        let (host, host_port) = service.rsplit_once(':').ok_or_else(malformed)?;
        let host_port = parse_port(host_port).ok_or_else(malformed)?;
        let host = strip_brackets(host).unwrap_or(host);
        // Without a name or port for the nodes, they use those of the real host.
        let (name, port) = match alias {
            Some(alias) => match alias.split_once(':') {
                Some((name, port)) => (name, parse_port(port).ok_or_else(malformed)?),
                None => (alias, host_port),
            },
            None => (host, host_port),
        };
        if let Some(what) = meaning_inside_node(name) {
            return Err(OutsideServiceError::TakenName { name: name.to_owned(), what, service: service.to_owned() });
        }
        let is_valid_host = host.parse::<IpAddr>().is_ok() || is_host_name(host);
        if !is_host_name(name) || !is_valid_host {
            return Err(malformed());
        }
        Ok(Self { name: name.to_owned(), port, host: host.to_owned(), host_port })
    }
}

fn parse_port(text: &str) -> Option<u16> {
    text.parse().ok().filter(|port| *port > 0)
}

fn strip_brackets(host: &str) -> Option<&str> {
    host.strip_prefix('[')?.strip_suffix(']')
}

fn is_host_name(name: &str) -> bool {
    !name.is_empty() && !name.contains(|c: char| c.is_whitespace() || "#:/".contains(c))
}

/// Returns what a node would reach under this name instead of the service, if anything.
fn meaning_inside_node(name: &str) -> Option<&'static str> {
    if name == "localhost" {
        Some("the node itself")
    } else if name.parse::<IpAddr>().is_ok() {
        Some("an address in the cluster's private network")
    } else if name.parse::<NodeName>().is_ok() {
        Some("a cluster node")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn malformed_services_and_reserved_names_are_rejected() {
        let read = str::parse::<OutsideService>;
        let service = |name: &str, port, host: &str, host_port| {
            Ok(OutsideService { name: name.to_owned(), port, host: host.to_owned(), host_port })
        };
        assert_eq!(read("pypi.org:443"), service("pypi.org", 443, "pypi.org", 443));
        assert_eq!(read("db=localhost:5432"), service("db", 5432, "localhost", 5432));
        assert_eq!(read("db:80=[::1]:5432"), service("db", 80, "::1", 5432));
        for wrong in [
            "",
            "pypi.org",
            "pypi.org:https",
            "pypi.org:0",
            ":80",
            "=a:80",
            "a:x=b:80",
            "https://pypi.org:443",
            "a b:80",
        ] {
            assert_eq!(read(wrong), Err(OutsideServiceError::Form(wrong.to_owned())));
        }
        for taken in ["localhost:80", "127.0.0.1:80", "s1=pypi.org:80", "[::1]:80"] {
            assert!(matches!(read(taken), Err(OutsideServiceError::TakenName { .. })), "{taken}");
        }
    }
}
