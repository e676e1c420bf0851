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
        let form = || OutsideServiceError::Form(text.to_owned());
        let number = |port: &str| port.parse().ok().filter(|port| *port > 0).ok_or_else(form);
        let (name, service) = text.split_once('=').map_or((None, text), |(name, service)| (Some(name), service));
        // The last colon, since an IPv6 address has colons of its own.
        let (host, host_port) = service.rsplit_once(':').ok_or_else(form)?;
        let host_port = number(host_port)?;
        let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        // Without a name or port for the nodes, they use those of the real host.
        let (name, port) = match name.map(|name| name.split_once(':').ok_or(name)) {
            Some(Ok((name, port))) => (name, number(port)?),
            Some(Err(name)) => (name, host_port),
            None => (host, host_port),
        };
        let is_name = |name: &str| !name.is_empty() && !name.contains(|c: char| c.is_whitespace() || "#:/".contains(c));
        let taken = |what| {
            let (name, service) = (name.to_owned(), service.to_owned());
            Err(OutsideServiceError::TakenName { name, what, service })
        };
        // These names are refused because the node would reach something else under them than the service.
        if name == "localhost" {
            taken("the node itself")
        } else if name.parse::<IpAddr>().is_ok() {
            taken("an address in the cluster's private network")
        } else if name.parse::<NodeName>().is_ok() {
            taken("a cluster node")
        } else if is_name(name) && (host.parse::<IpAddr>().is_ok() || is_name(host)) {
            Ok(Self { name: name.to_owned(), port, host: host.to_owned(), host_port })
        } else {
            Err(form())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_has_a_name_that_no_node_has() {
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
