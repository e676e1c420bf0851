//! Records the nodes, names and settings that a line defines for later lines.
//!
//! A line with errors defines them too, so that their uses cause no further errors.

use std::ops::Range;

use splitbrain_core::base::{NamedService, NodeKind, NodeName, limits};

use crate::arguments::ArgumentReader;
use crate::command::{CommandInfo, Phase};
use crate::diagnostic::Diagnostics;
use crate::may::name_without_may;
use crate::names::NewNames;
use crate::parser::order::PlacedCommand;
use crate::parser::{LineParser, without_control_characters};
use crate::reference::{Numbering, SourceSpan};
use crate::source_line::SourceLine;
use crate::words::TypedCommand;

impl<A> LineParser<A> {
    /// Records the names that a line defines, even if the line has errors. If it is then unknown how many nodes the
    /// line joins, the greatest possible number is assumed.
    pub(super) fn note_names(&mut self, command: &CommandInfo, new: &NewNames, place: SourceSpan, is_valid: bool) {
        self.has_defined |= !new.joined.is_empty() || !new.others.is_empty() || command.phase == Phase::ClusterSetup;
        for (node, is_misnamed) in &new.joined {
            self.known.nodes.numbering = node.numbering;
            self.known.nodes.join(node.name, *is_misnamed, place);
        }
        if command.phase == Phase::ClusterSetup {
            self.join_cluster(command, new, place, is_valid);
        }
        if let Some(named) = &new.servers {
            self.known.servers.insert(named.name.clone(), named.clone());
            self.has_defined = true;
        }
        for (name_use, name) in &new.others {
            self.known.note(*name_use, name, place);
        }
    }

    /// Joins the nodes of a command that starts a cluster or a service.
    fn join_cluster(&mut self, command: &CommandInfo, new: &NewNames, place: SourceSpan, is_valid: bool) {
        self.known.nodes.numbering = Numbering::PerKind;
        for (kind, first, max_count) in [
            (NodeKind::Server, 1, limits::CLUSTER_SERVERS),
            (NodeKind::Node, 0, limits::CLUSTER_SERVERS),
            (NodeKind::Client, 1, limits::CLUSTER_CLIENTS),
        ] {
            // Only a command without keys joins servers with the names of Maelstrom; all others have keys, as in
            // `servers=3`.
            let has_maelstrom_names = command.parameters.iter().all(|parameter| parameter.key().is_none());
            let may_join = (kind == NodeKind::Node) == has_maelstrom_names;
            let assumed_count = if is_valid || !may_join { 0 } else { max_count };
            let assumed = first..first + assumed_count;
            let numbers = new.shifted(kind, new.numbers.get(&kind).unwrap_or(&assumed));
            if kind == NodeKind::Server
                && let Some(service) = &new.service
            {
                self.known.note_service(&NamedService { name: service.name.clone(), numbers: numbers.clone() });
            }
            for number in numbers {
                self.known.nodes.join(NodeName { kind, number }, false, place);
            }
        }
    }

    /// Records the settings among the arguments of a command, such as `cluster protocol=raft`, as if each had a line of
    /// its own.
    pub(super) fn note_settings(&mut self, command: &CommandInfo, line: SourceLine<'_>, keys: &[Option<Range<usize>>]) {
        for (parameter, range) in command.parameters.iter().zip(keys) {
            let Some(range) = range else { continue };
            if let Some(key) = parameter.key()
                && let Some(setting) = self.table.find(key)
                && setting.phase == Phase::Setting
            {
                let placed = PlacedCommand { command: setting, line, place: line.place(range.clone()) };
                self.order.note_setting(placed, &mut self.diagnostics);
            }
        }
    }

    /// Parses a line that was reported already, without its control characters, only to record the nodes that it joins.
    pub(super) fn read_for_names(&mut self, line: SourceLine<'_>) {
        let text = without_control_characters(line.text);
        if let Some(name) = name_without_may(&text) {
            self.read_names_as(name.text, &TypedCommand { line: line.with_text(&text), node: None, name });
        }
    }

    /// Parses a line that was reported already as the command `name`, only to record the nodes that it joins.
    pub(super) fn read_names_as(&mut self, name: &str, typed: &TypedCommand<'_>) {
        let Some(found) = self.table.entry(name, typed.name.range.end) else { return };
        // The errors of this second attempt would only repeat or contradict the reported one.
        let mut diagnostics = Diagnostics::default();
        let mut reader = ArgumentReader::new(typed, &found, &self.known, &mut diagnostics);
        (found.entry.read)(&mut reader);
        let new = NewNames { others: Vec::new(), ..reader.parsed.new_names };
        self.note_names(&found.entry.info, &new, typed.line.place(0..0), false);
    }
}
