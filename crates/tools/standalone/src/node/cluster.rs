//! The servers of a cluster in real time, and the addresses at which they listen.
//!
//! Without a file the servers are on this machine, at consecutive ports. A file has one line for each server:
//!
//! ```text
//! cluster lab            # the cluster's name; `main` if it is left out
//! server 1 10.0.0.1:8001
//! server 2 10.0.0.2:8001
//! server 3 lab-3:8001    # a name will do, too
//! ```
//!
//! Host names are resolved for each connection, and not here: a machine may not be running yet, or may get another
//! address.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;

use splitbrain_core::base::identity::parse_number;
use splitbrain_core::base::input_text::{decode, typed};
use splitbrain_core::base::{NodeName, limits, listed};
use splitbrain_protocols::node::DEFAULT_CLUSTER;

/// The servers of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterAddresses {
    /// The name of the cluster. Nodes of other clusters are refused.
    pub name: String,
    /// The address of each server.
    pub addresses: BTreeMap<NodeName, ServerAddress>,
}

/// The address at which a server can be reached: `10.0.0.1:8001`, `[::1]:8001` or `lab-3:8001`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerAddress {
    /// An IP address or a host name.
    pub host: String,
    /// The port, which is not 0.
    pub port: u16,
}

/// Why the description of a cluster is wrong: the place, the error, and what would be right.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct AddressError(String);

/// The longest name of a cluster, in bytes.
const NAME_BYTES: usize = 64;

impl ClusterAddresses {
    /// Returns a cluster of `servers` servers on this machine. Server i listens at the port `base` + i.
    ///
    /// # Errors
    /// The number of servers is out of range, or a port would be above 65535.
    pub fn on_this_machine(servers: u32, base: u16) -> Result<Self, AddressError> {
        if !(1..=limits::CLUSTER_SERVERS).contains(&servers) {
            let most = limits::CLUSTER_SERVERS;
            return Err(AddressError(format!("a cluster must have 1 to {most} servers, not {servers}")));
        }
        let address = |number: u32| {
            let port = u16::try_from(u32::from(base) + number).map_err(|_| {
                AddressError(format!(
                    "--port is too high: server {number} would need port {} ({base} + {number}); the maximum is 65535",
                    u32::from(base) + number
                ))
            })?;
            Ok((NodeName::server(number), SocketAddr::from((Ipv4Addr::LOCALHOST, port)).into()))
        };
        Ok(Self { name: DEFAULT_CLUSTER.to_owned(), addresses: (1..=servers).map(address).collect::<Result<_, _>>()? })
    }

    /// Reads a cluster from a file.
    ///
    /// # Errors
    /// The file cannot be read, or one of its lines is wrong.
    pub fn in_file(path: &Path) -> Result<Self, AddressError> {
        let shown = path.display();
        let unreadable =
            |error: &dyn Display| AddressError(format!("could not read the cluster file {shown}: {error}"));
        let bytes = std::fs::read(path).map_err(|error| unreadable(&error))?;
        let text = decode(&bytes).map_err(|error| unreadable(&error))?;
        // `typed` replaces characters that only look like others, such as typographic quotes. If the text is still
        // wrong then, the error of the original text is clearer.
        Self::parse(&text, &shown).or_else(|error| Self::parse(&typed(&text), &shown).map_err(|_| error))
    }

    fn parse(text: &str, place: &impl Display) -> Result<Self, AddressError> {
        let mut name = None;
        let mut addresses = BTreeMap::new();
        for (number, line) in (1..).zip(text.lines()) {
            let wrong = |what: &str| {
                AddressError(format!(
                    "{place}:{number}: {what}; expected a line like `server 1 127.0.0.1:8001` or `cluster NAME`"
                ))
            };
            let words: Vec<_> = line.split('#').next().unwrap_or_default().split_whitespace().collect();
            match words.as_slice() {
                [] => {}
                ["cluster", new] => {
                    let is_short = (1..=NAME_BYTES).contains(&new.len());
                    if name.replace((*new).to_owned()).is_some() || !is_short {
                        return Err(wrong(&format!(
                            "the cluster name must be set only once and have at most {NAME_BYTES} bytes"
                        )));
                    }
                }
                ["server", id, address] => {
                    let id = parse_number(id).ok_or_else(|| wrong(&format!("`{id}` is not a valid server id")))?;
                    let address = ServerAddress::parse(address).map_err(|why| wrong(&why))?;
                    if addresses.values().any(|known| *known == address) {
                        return Err(wrong(&format!("another server already uses the address {address}")));
                    }
                    if addresses.insert(NodeName::server(id), address).is_some() {
                        return Err(wrong(&format!("server {id} is listed twice")));
                    }
                }
                _ => return Err(wrong(&format!("cannot parse `{}`", line.trim()))),
            }
        }
        if addresses.is_empty() || addresses.len() > limits::CLUSTER_SERVERS as usize {
            let most = limits::CLUSTER_SERVERS;
            let count = addresses.len();
            return Err(AddressError(format!(
                "{place}: a cluster must have 1 to {most} servers, not {count}; list each on a line like `server 1 \
                 127.0.0.1:8001`"
            )));
        }
        Ok(Self { name: name.unwrap_or_else(|| DEFAULT_CLUSTER.to_owned()), addresses })
    }

    /// Returns the servers of the cluster, in ascending order.
    pub fn servers(&self) -> impl Iterator<Item = NodeName> {
        self.addresses.keys().copied()
    }

    /// Returns the number of servers that form a majority.
    #[must_use]
    pub fn majority(&self) -> usize {
        self.addresses.len() / 2 + 1
    }

    /// Returns the address of a server.
    ///
    /// # Errors
    /// The server does not belong to the cluster.
    pub fn address_of(&self, server: NodeName) -> Result<&ServerAddress, AddressError> {
        self.addresses.get(&server).ok_or_else(|| {
            let known: Vec<_> = self.servers().collect();
            AddressError(format!(
                "{} is not in the cluster, which has {}; check the id, or set the members with --servers N or \
                 --cluster FILE",
                server.in_words(),
                members_in_words(&known)
            ))
        })
    }
}

impl ServerAddress {
    fn parse(text: &str) -> Result<Self, String> {
        let address = match (text.parse::<SocketAddr>(), text.rsplit_once(':')) {
            (Ok(address), _) => address.into(),
            (Err(_), Some((host, port))) if is_name(host) => {
                let port = port
                    .parse()
                    .map_err(|_| format!("`{text}` is not a valid address: `{port}` is not a port number"))?;
                Self { host: host.to_owned(), port }
            }
            (Err(error), _) => return Err(format!("`{text}` is not a valid address: {error}")),
        };
        if address.port == 0 {
            return Err(format!("`{text}` is not a valid address: the port must not be 0"));
        }
        Ok(address)
    }

    /// Returns the address at which this server listens if it is started with `--listen TEXT`. If `text` has no port,
    /// the port is the one at which the server is reached.
    ///
    /// # Errors
    /// The text is not an address.
    pub fn to_listen(&self, text: &str) -> Result<Self, AddressError> {
        match text.parse::<IpAddr>() {
            Ok(ip) => Ok(SocketAddr::from((ip, self.port)).into()),
            Err(_) if is_name(text) => Ok(Self { host: text.to_owned(), port: self.port }),
            Err(_) => Self::parse(text).map_err(|why| AddressError(format!("--listen: {why}"))),
        }
    }

    /// Returns whether the host is a name, and not an IP address.
    #[must_use]
    pub fn is_named(&self) -> bool {
        is_name(&self.host)
    }
}

/// Returns whether a string can be a host name. One without any letter is taken for an IP address with a typing error.
fn is_name(host: &str) -> bool {
    let is_letter = |c: char| c.is_alphanumeric() || ['-', '_', '.'].contains(&c);
    host.chars().all(is_letter) && host.contains(char::is_alphabetic)
}

impl From<SocketAddr> for ServerAddress {
    fn from(address: SocketAddr) -> Self {
        Self { host: address.ip().to_string(), port: address.port() }
    }
}

impl Display for ServerAddress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') { write!(formatter, "[{host}]:{port}") } else { write!(formatter, "{host}:{port}") }
    }
}

/// Writes the numbers of servers as `1, 2, 3`.
#[must_use]
pub fn numbers(servers: &[NodeName]) -> String {
    listed(servers.iter().map(|server| server.number.to_string()))
}

/// Returns servers as they appear in a sentence: `server 1`, or `servers 1, 2`.
pub(crate) fn servers_in_words(servers: &[NodeName]) -> String {
    format!("{} {}", if servers.len() == 1 { "server" } else { "servers" }, numbers(servers))
}

/// Returns a member set as it appears in a sentence: `servers 1, 2`, or `only server 1`.
pub(crate) fn members_in_words(servers: &[NodeName]) -> String {
    match servers {
        [] => "no servers".to_owned(),
        [server] => format!("only {}", server.in_words()),
        _ => format!("servers {}", numbers(servers)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<ClusterAddresses, String> {
        ClusterAddresses::parse(text, &"lab").map_err(|error| error.to_string())
    }

    #[test]
    fn servers_are_on_loopback_unless_a_file_says_otherwise() {
        let cluster = ClusterAddresses::on_this_machine(3, 8000).unwrap();
        let shown: Vec<_> = cluster.addresses.iter().map(|(name, address)| format!("{name} {address}")).collect();
        assert_eq!(shown, ["s1 127.0.0.1:8001", "s2 127.0.0.1:8002", "s3 127.0.0.1:8003"]);
        assert_eq!((cluster.name.as_str(), cluster.majority()), ("main", 2));
        let cluster = parse("# three\ncluster lab\nserver 7 127.0.0.1:9000 # here\n\nserver 2 [::1]:9001").unwrap();
        assert_eq!(cluster.name, "lab");
        assert_eq!(cluster.servers().collect::<Vec<_>>(), [2, 7].map(NodeName::server));
        assert_eq!(cluster.address_of(NodeName::server(2)).unwrap().to_string(), "[::1]:9001");
        assert_eq!(
            cluster.address_of(NodeName::server(3)).unwrap_err().to_string(),
            "server 3 is not in the cluster, which has servers 2, 7; check the id, or set the members with --servers N \
             or --cluster FILE"
        );
    }

    #[test]
    fn host_name_stays_unresolved_and_listen_port_is_optional() {
        let cluster = parse("server 1 a-machine.that.is-not-there.invalid:8001").unwrap();
        let address = cluster.address_of(NodeName::server(1)).unwrap();
        assert_eq!(address.to_string(), "a-machine.that.is-not-there.invalid:8001");
        let listens = |text| address.to_listen(text).map(|found| found.to_string()).map_err(|error| error.to_string());
        for (text, expected) in [
            ("0.0.0.0", "0.0.0.0:8001"),
            ("::", "[::]:8001"),
            ("[::]:9", "[::]:9"),
            ("lab-1", "lab-1:8001"),
            ("lab-1:9", "lab-1:9"),
        ] {
            assert_eq!(listens(text).as_deref(), Ok(expected));
        }
        assert!(listens("8001").unwrap_err().starts_with("--listen: `8001` is not a valid address"));
    }

    #[test]
    fn cluster_file_is_read_regardless_of_editor_conventions() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = "cluster lab\r\nserver 1 127.0.0.1:8001\r\n";
        let utf_16: Vec<_> = "\u{feff}".chars().chain(text.chars()).flat_map(|c| (c as u16).to_le_bytes()).collect();
        for bytes in [format!("\u{feff}{text}").into_bytes(), utf_16, text.replace("8001", "8001\u{200b}").into_bytes()]
        {
            std::fs::write(file.path(), bytes).unwrap();
            assert_eq!(ClusterAddresses::in_file(file.path()).as_ref(), Ok(&parse(text).unwrap()));
        }
    }

    #[test]
    fn invalid_line_is_reported_with_its_location() {
        let cases = [
            ("server 1", "lab:1: cannot parse `server 1`"),
            ("\nserver x 127.0.0.1:1", "lab:2: `x` is not a valid server id"),
            ("server 1 127.0.0.1", "lab:1: `127.0.0.1` is not a valid address"),
            ("server 1 127.0.0.1:0", "lab:1: `127.0.0.1:0` is not a valid address: the port must not be 0"),
            ("server 1 10.0.0.300:1", "lab:1: `10.0.0.300:1` is not a valid address"),
            ("server 1 lab-1", "lab:1: `lab-1` is not a valid address"),
            ("server 1 lab-1:http", "lab:1: `lab-1:http` is not a valid address: `http` is not a port number"),
            ("server 1 http://lab-1:80", "lab:1: `http://lab-1:80` is not a valid address"),
            ("server 1 127.0.0.1:1\nserver 1 127.0.0.1:2", "lab:2: server 1 is listed twice"),
            (
                "server 1 127.0.0.1:1\nserver 2 127.0.0.1:1",
                "lab:2: another server already uses the address 127.0.0.1:1",
            ),
            ("cluster a\ncluster b", "lab:2: the cluster name must be set only once"),
            ("# nothing", "lab: a cluster must have 1 to 100 servers, not 0"),
        ];
        for (text, expected) in cases {
            let error = parse(text).unwrap_err();
            assert!(error.starts_with(expected), "{error}");
        }
        let error = ClusterAddresses::on_this_machine(3, 65_533).unwrap_err().to_string();
        assert_eq!(error, "--port is too high: server 3 would need port 65536 (65533 + 3); the maximum is 65535");
        assert!(ClusterAddresses::on_this_machine(0, 8000).is_err());
    }
}
