//! Replaces placeholders in the command lines of users, such as `{name}` and `{servers:PATTERN}`, by the names and
//! addresses of servers.
//!
//! Other text in braces stays as it is, because shells, awk and JSON use braces as well.

use std::net::Ipv4Addr;
use std::path::Path;

use splitbrain_core::base::placeholders::{fill_in_as, fill_in_places};
use splitbrain_core::base::{NamedService, NamedServices, NodeName};

/// The servers of a run, and their addresses.
#[derive(Clone, Copy)]
pub struct Servers<'a> {
    /// All servers.
    pub names: &'a [NodeName],
    /// The named services, also those that start later.
    pub services: &'a NamedServices,
    /// Returns the address of a node.
    pub address_of: &'a dyn Fn(NodeName) -> Ipv4Addr,
}

/// Does the same as [`fill_in_as`] for a server with a network of its own. It also replaces `{address}` by the
/// server's address, `{data}` by its directory, and `{servers:PATTERN}` by a list of its service, or else of all
/// servers. `{db:PATTERN}` lists the service `db`.
pub fn fill_in_with_network(word: &str, server: NodeName, servers: Servers<'_>, data: &Path) -> String {
    let services = servers.services;
    let mut word = fill_in_as(word, services.id_of(server), services.name_of(server));
    let own_service = services.of(server).map(NamedService::servers);
    let peers = own_service.as_deref().unwrap_or(servers.names);
    word = fill_in_servers(&word, "servers", Servers { names: peers, ..servers });
    for service in services.all() {
        word = fill_in_servers(&word, &service.name, Servers { names: &service.servers(), ..servers });
    }
    let address = (servers.address_of)(server);
    fill_in_places(&word, &[("{address}", address.to_string()), ("{data}", data.display().to_string())])
}

/// Replaces `{LIST:PATTERN}` by the pattern for each server, with commas between them. In the pattern `NAME` stands
/// for the name of the server, `ADDRESS` for its address, and `ID` for its number.
fn fill_in_servers(word: &str, list: &str, servers: Servers<'_>) -> String {
    let Servers { names, services, address_of } = servers;
    let Some((before, rest)) = word.split_once(&format!("{{{list}:")) else { return word.to_owned() };
    let Some((pattern, after)) = rest.split_once('}') else { return word.to_owned() };
    let after = fill_in_servers(after, list, servers);
    if list != "servers" && !is_service_list(before, pattern) {
        return format!("{before}{{{list}:{pattern}}}{after}");
    }
    let expand = |name: NodeName| {
        let filled = pattern.replace("NAME", &services.name_of(name)).replace("ADDRESS", &address_of(name).to_string());
        filled.replace("ID", &services.id_of(name).to_string())
    };
    let filled: Vec<_> = names.iter().copied().map(expand).collect();
    format!("{before}{}{after}", filled.join(","))
}

/// Returns whether `{WORD:PATTERN}` after the text `before` lists a service. `${db:-x}` and `{db: 1}` do not.
#[must_use]
pub fn is_service_list(before: &str, pattern: &str) -> bool {
    !before.ends_with('$')
        && !pattern.starts_with(' ')
        && ["NAME", "ADDRESS", "ID"].iter().any(|word| pattern.contains(word))
}

#[cfg(test)]
mod tests {
    use splitbrain_core::addresses::address_of;

    use super::*;

    #[test]
    fn a_pattern_is_repeated_for_each_server() {
        let servers = Servers {
            names: &[NodeName::server(1), NodeName::server(2)],
            services: &NamedServices::default(),
            address_of: &address_of,
        };
        let filled = |word| fill_in_with_network(word, NodeName::server(2), servers, Path::new("/d"));
        let peers = filled("--peers={servers:NAME=http://NAME:2380},{servers:ADDRESS/ID}! {address} {data}/x {print}");
        assert_eq!(peers, "--peers=s1=http://s1:2380,s2=http://s2:2380,10.0.0.1/1,10.0.0.2/2! 10.0.0.2 /d/x {print}");
        assert_eq!(
            filled("{id-1} :{id+5000} {id-3} {{id-1}} {id+x} {id1} ${id-9}"),
            "1 :5002 -1 {id-1} {id+x} {id1} ${id-9}"
        );
        assert_eq!(filled("{servers:x"), "{servers:x");
        assert_eq!(filled("{{data}} {{end}} {{\"a\":{{id}}}} {id}"), "{data} {{end}} {{\"a\":{id}}} 2");
    }
}
