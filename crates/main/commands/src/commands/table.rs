//! The table of all commands, from which the parser, the help, completion and suggestions for typos are made.

use std::sync::{Arc, LazyLock};

use splitbrain_script::{Arguments, CommandInfo, Entry, LineTyping, Table, Topic};

use super::{
    action_definitions, actions, checkup, clients, clusters, concurrency, connections, consensus, console_lines,
    consoles, crashes, delays, disks, drive, drivers, expectations, expected_results, fault_periods, health,
    intercepts, leaders, links, load, lookups, messages, networks, operations, partitions, pauses, programs, resets,
    run, server_names, servers, services, settings, snapshots, stabilization, stalls, stops, time, verification,
    workloads,
};
use crate::command::Command;

/// All commands, in the order of the reference.
pub static TABLE: LazyLock<Table<Arc<dyn Command>>> = LazyLock::new(|| {
    Table::new(vec![
        entry::<settings::ChooseProtocols>(Topic::Start),
        entry::<settings::SetSeed>(Topic::Start),
        entry::<time::SetDate>(Topic::Start),
        entry::<run::RunProgram>(Topic::Start),
        entry::<services::AllowServices>(Topic::Start),
        entry::<clusters::Cluster>(Topic::Start),
        entry::<clusters::StartNodes>(Topic::Start),
        entry::<servers::JoinServer>(Topic::Servers),
        entry::<servers::Kill>(Topic::Servers),
        entry::<crashes::Crash>(Topic::Servers),
        entry::<stops::Stop>(Topic::Servers),
        entry::<servers::Restart>(Topic::Servers),
        entry::<consoles::TypeLine>(Topic::Clients),
        entry::<programs::Exec>(Topic::Clients),
        entry::<drive::Drive>(Topic::Clients),
        entry::<programs::PrintLog>(Topic::State),
        entry::<leaders::FindLeader>(Topic::Start),
        entry::<console_lines::DescribeConsole>(Topic::Start),
        entry::<drivers::DescribeDriver>(Topic::Start),
        entry::<action_definitions::DeclareAction>(Topic::Start),
        entry::<pauses::Pause>(Topic::Servers),
        entry::<pauses::Resume>(Topic::Servers),
        entry::<stalls::StallThread>(Topic::Servers),
        entry::<time::SetClock>(Topic::Servers),
        entry::<actions::Add>(Topic::Servers),
        entry::<actions::Remove>(Topic::Servers),
        entry::<actions::Retire>(Topic::Servers),
        entry::<actions::Upgrade>(Topic::Servers),
        entry::<actions::Perform>(Topic::Servers),
        entry::<servers::PrintStore>(Topic::State),
        entry::<servers::PrintBlockchain>(Topic::State),
        entry::<servers::PrintDepth>(Topic::State),
        entry::<snapshots::Snapshot>(Topic::State),
        entry::<server_names::Let>(Topic::State),
        entry::<expectations::Expect>(Topic::Checks),
        entry::<expected_results::MustFail>(Topic::Checks),
        entry::<expected_results::MustSucceed>(Topic::Checks),
        entry::<consensus::Nominate>(Topic::Servers),
        entry::<consensus::PrintLeader>(Topic::State),
        entry::<consensus::PrintRole>(Topic::State),
        entry::<consensus::PrintLog>(Topic::State),
        entry::<consensus::PrintQueue>(Topic::State),
        entry::<clients::JoinClient>(Topic::Clients),
        entry::<clients::Leave>(Topic::Clients),
        entry::<drivers::ChooseRoute>(Topic::Clients),
        entry::<operations::Put>(Topic::Clients),
        entry::<operations::Get>(Topic::Clients),
        entry::<operations::CompareAndSwap>(Topic::Clients),
        entry::<workloads::CallServer>(Topic::Clients),
        entry::<workloads::BeginWorkload>(Topic::Clients),
        entry::<load::SetLoad>(Topic::Clients),
        entry::<checkup::Checkup>(Topic::Checks),
        entry::<health::AddHealthCheck>(Topic::Checks),
        entry::<load::ProbeService>(Topic::Checks),
        entry::<workloads::Require>(Topic::Checks),
        entry::<verification::Verify>(Topic::Checks),
        entry::<concurrency::Async>(Topic::Clients),
        entry::<concurrency::Await>(Topic::Clients),
        entry::<concurrency::Par>(Topic::Clients),
        entry::<concurrency::End>(Topic::Clients),
        entry::<concurrency::When>(Topic::Messages),
        entry::<connections::BreakConnection>(Topic::Network),
        entry::<connections::CreateConnection>(Topic::Network),
        entry::<links::Cut>(Topic::Network),
        entry::<links::Mend>(Topic::Network),
        entry::<links::Connect>(Topic::Network),
        entry::<links::Isolate>(Topic::Network),
        entry::<partitions::PartitionNodes>(Topic::Network),
        entry::<resets::ResetConnections>(Topic::Network),
        entry::<lookups::Lookups>(Topic::Network),
        entry::<messages::Drop>(Topic::Messages),
        entry::<messages::Hold>(Topic::Messages),
        entry::<messages::Release>(Topic::Messages),
        entry::<messages::Deliver>(Topic::Messages),
        entry::<messages::SetLoss>(Topic::Messages),
        entry::<messages::Duplicate>(Topic::Messages),
        entry::<messages::Reorder>(Topic::Messages),
        entry::<intercepts::Intercept>(Topic::Messages),
        entry::<delays::SetDelay>(Topic::Network),
        entry::<delays::SetRate>(Topic::Network),
        entry::<networks::Heal>(Topic::Network),
        entry::<networks::ChangeNetwork>(Topic::Network),
        entry::<networks::PrintNetwork>(Topic::State),
        entry::<links::PrintBrokenLinks>(Topic::State),
        entry::<disks::Disk>(Topic::Servers),
        entry::<stabilization::Stabilize>(Topic::Checks),
        entry::<time::Wait>(Topic::Checks),
        entry::<actions::AwaitActions>(Topic::Checks),
        entry::<fault_periods::MarkFaults>(Topic::Checks),
        entry::<settings::Exit>(Topic::Start),
    ])
    .with_typing(LineTyping { command: consoles::TYPE, consoles_after: run::consoles_after })
});

/// Returns the table entry of a command that belongs to `topic`.
fn entry<C: Command + Arguments>(topic: Topic) -> Entry<Arc<dyn Command>> {
    Entry::of::<C>(CommandInfo { topic, ..C::info() }, |reader| {
        C::read(reader).map(|command| Arc::new(command) as Arc<dyn Command>)
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use splitbrain_core::base::{NodeKind, NodeName};
    use splitbrain_script::{LineParser, Phase};

    use super::*;

    /// The parser finds commands by name, and arguments by keyword or key, so these must be unique.
    #[test]
    fn command_and_argument_names_are_unique() {
        let mut names = BTreeSet::new();
        for name in TABLE.names() {
            assert!(!name.is_empty() && !name.contains([' ', '\t', '(', ')', ',', '#', '"', '/']), "{name}");
            assert!(names.insert(name), "{name}");
        }
        for command in TABLE.commands() {
            let introduced: Vec<_> = command.parameters.iter().filter_map(|one| one.keyword().or(one.key())).collect();
            assert_eq!(introduced.iter().collect::<BTreeSet<_>>().len(), introduced.len(), "{}", command.name);
        }
        for kind in [NodeKind::Server, NodeKind::Client] {
            let consoles = TABLE.commands().flat_map(|command| command.consoles).filter(|console| console.of == kind);
            let names: Vec<_> = consoles.flat_map(|console| console.names).collect();
            assert_eq!(names.iter().collect::<BTreeSet<_>>().len(), names.len(), "{names:?}");
            // The first word of a two-word name must not be a name by itself.
            for name in &names {
                assert!(
                    name.split_once(' ')
                        .is_none_or(|(first, second)| !names.contains(&&first) && !second.contains(' '))
                );
            }
        }
    }

    fn node_names(line: &str) -> Vec<NodeName> {
        line.split(|c: char| !c.is_alphanumeric()).filter_map(|word| word.parse().ok()).collect()
    }

    /// Users copy examples from the help into their scripts.
    #[test]
    fn every_help_example_parses() {
        for command in TABLE.commands() {
            let mut parser = LineParser::new(&TABLE);
            if !matches!(command.phase, Phase::Setting | Phase::ClusterSetup) {
                parser.parse_line(1, "cluster servers=3 clients=1").unwrap();
            }
            // These two examples are valid only after another command.
            let before = match command.name {
                "await" => Some("async a = get c1 x"),
                "end" => Some("par"),
                _ => None,
            };
            if let Some(line) = before {
                assert!(parser.parse_line(1, line).unwrap().is_some());
            }
            let statement = parser.parse_line(2, command.example).unwrap().expect("an example is no comment");
            assert_eq!(statement.command.name, command.name, "{}", command.example);
            // The canonical form calls every node by its name, so an example with a bare number has fewer names.
            assert_eq!(node_names(command.example), node_names(&statement.canonical()), "{}", command.example);
        }
    }

    #[test]
    fn every_console_example_parses() {
        let consoles = TABLE.commands().flat_map(|command| command.consoles.iter().map(move |at| (command, at)));
        for (command, console) in consoles {
            let mut parser = LineParser::new(&TABLE);
            parser.parse_line(1, "cluster servers=3 clients=1").unwrap();
            let statement = parser.parse_line(2, console.example).unwrap().expect("an example is no comment");
            assert_eq!(statement.command.name, command.name, "{}", console.example);
            let again = parser.parse_line(3, &statement.canonical()).unwrap().expect("a canonical line is no comment");
            assert_eq!(again.canonical(), statement.canonical());
        }
    }
}
