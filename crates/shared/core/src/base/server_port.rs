//! The port of each server, as the option `port` of `run` gives it.

use std::fmt;
use std::str::FromStr;

use crate::base::identity::NodeName;
use crate::base::placeholders::fill_in_with_sums;

/// A number, in which `{id}` is the number of the server, and `{id+N}` and `{id-N}` are sums: `80`, `{id+7000}`, `50{id}0`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerPort(String);

impl ServerPort {
    /// Returns the port of a server, or `None` if the result is not a port.
    #[must_use]
    pub fn of(&self, server: NodeName) -> Option<u16> {
        fill_in_with_sums(&self.0, server).parse().ok().filter(|port| *port > 0)
    }

    /// Returns the port, if it is the same for all servers.
    #[must_use]
    pub fn common(&self) -> Option<u16> {
        self.0.parse().ok()
    }
}

impl From<u16> for ServerPort {
    fn from(port: u16) -> Self {
        Self(port.to_string())
    }
}

impl FromStr for ServerPort {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let port = match text.parse::<u16>() {
            // A plain number gets its canonical text, so that `080` equals `80`.
            Ok(number) => Self::from(number),
            Err(_) => Self(text.to_owned()),
        };
        let is_valid = port.of(NodeName::server(1)).is_some();
        if is_valid { Ok(port) } else { Err("expected an integer from 1 to 65535, or a sum such as {id+7000}") }
    }
}

impl fmt::Display for ServerPort {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_may_depend_on_the_number_of_the_server() {
        let port = |text: &str| text.parse::<ServerPort>().map(|port| port.of(NodeName::server(12)));
        for (text, expected) in [("80", 80), ("{id+7000}", 7012), ("80{id-1}", 8011), ("5{id}0", 5120)] {
            assert_eq!(port(text), Ok(Some(expected)), "{text}");
        }
        assert_eq!([port("{id+65530}"), port("700{id}")], [Ok(None); 2]);
        for text in ["", "0", "65536", "{id+65535}", "7000+", "7000-{id}", "{name}", "{{id}}"] {
            assert!(port(text).is_err(), "{text}");
        }
    }
}
