//! The parameter that names a service.

use splitbrain_core::base::NodeKind;

use crate::arguments::kind::{ReadValue, parameter_kinds};
use crate::arguments::names::is_reserved;
use crate::arguments::reader::ArgumentReader;
use crate::reference::{ServiceStart, looks_like_a_name};
use crate::words::Word;

/// The longest name of a service. With the number of a member it must fit into a DNS label.
const MAX_NAME_BYTES: usize = 32;

parameter_kinds! {
    /// A new name for the servers that this command joins. Its nodes are numbered after all earlier ones.
    NewService: ServiceStart, Word => |reader, _, word| reader.new_service(word);
}

impl ArgumentReader<'_> {
    fn new_service(&mut self, word: &Word<'_>) -> ReadValue<ServiceStart> {
        let name = word.text;
        let next_number = |kind: NodeKind| {
            let earlier = self.known.nodes.iter().filter(|node| node.is_server() == kind.is_server());
            earlier.map(|node| node.number.saturating_add(1)).max().unwrap_or(1)
        };
        let first_server = next_number(NodeKind::Server);
        let first_client = next_number(NodeKind::Client);
        let start = ServiceStart { name: name.to_owned(), first_server, first_client };
        // Even an invalid name is defined, so that one error does not cause twenty.
        self.parsed.new_names.service = Some(start.clone());
        let is_letter = |c: char| c.is_ascii_lowercase();
        let is_hostname = name.chars().all(|c| is_letter(c) || c.is_ascii_digit() || c == '-');
        if !is_hostname || !name.starts_with(is_letter) || !name.ends_with(is_letter) || name.len() > MAX_NAME_BYTES {
            let expected = format!(
                "use at most {MAX_NAME_BYTES} lowercase letters, digits and `-`, with a letter at both ends; for other host names, give `run` the option `names=`"
            );
            return self.refuse(word, "is not a valid service name", expected);
        }
        // The first member of a service `s` would be `s1`, which is a node ID.
        if is_reserved(name) || ["localhost", "servers"].contains(&name) || !looks_like_a_name(&format!("{name}1")) {
            return self.refuse(word, "is a reserved word", "choose another name, such as `db`");
        }
        let mut known = self.known.servers.keys();
        if let Some(taken) = known.find(|known| known.trim_end_matches(|c: char| c.is_ascii_digit()) == name) {
            return self.refuse(word, "is already in use", format!("an earlier line defines `{taken}`"));
        }
        Some((start, name.to_owned()))
    }
}
