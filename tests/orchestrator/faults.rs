//! Checks that each fault in the table of commands is in `docs/writing/faults.md`, and has scripts in which it has an effect.

use splitbrain_commands::{OutputForm, TABLE};
use splitbrain_core::base::Verdict;
use splitbrain_orchestrator::{Capabilities, InMemory, Runtime};
use splitbrain_protocols::{PROTOCOLS, Protocol};
use splitbrain_script::CommandInfo;
use test_series::one_of;

use crate::support::generated::assert_current;
use crate::support::in_memory::{self, Run, Setup};
use crate::support::manual::read_page;

#[test]
fn generated_table_of_faults_is_current() {
    assert_current("docs/writing/faults.md", &faults_as_markdown());
}

#[test]
fn generated_table_of_runtimes_is_current() {
    let mut text = String::from(
        "| node | virtual time, `clock` | `crash`, [`disk` faults](disks.md) | `date`, `stall`, assertions | \
         `exec`, `reset` | replay |\n|---|---|---|---|---|---|\n",
    );
    for runtime in Runtime::ALL {
        let node = match runtime {
            Runtime::InMemory => "built-in, with `--in-process` or from the library",
            Runtime::Lockstep => "built-in, or [node protocol](../reference/node-protocol.md)",
            Runtime::Supervised => "[Maelstrom program](../start/maelstrom.md) under the supervisor",
            Runtime::Shim => "Maelstrom program with a preloaded module",
            Runtime::RealTime => "Maelstrom program in real time",
            Runtime::SupervisedSockets => "[TCP or UDP program](servers.md) under the supervisor",
            Runtime::TunDevice => "TCP or UDP program in real time",
        };
        let Capabilities { node_protocol, virtual_time, supervisor, network } = runtime.capabilities();
        let cells = [virtual_time, node_protocol || supervisor, supervisor, network, virtual_time && !network];
        text += &format!(
            "| {node} | {} |\n",
            cells.map(|is_supported| if is_supported { "yes" } else { "no" }).join(" | ")
        );
    }
    assert_current("docs/programs/virtual-time.md", &text);
}

/// Returns the commands for faults as a table in Markdown: usage, effect, and the scripts that show each. The links
/// start in the folder `docs`.
fn faults_as_markdown() -> String {
    let mut text = String::from("| command | what it does | shown by |\n|---|---|---|\n");
    for command in TABLE.commands().filter(|command| is_fault(command)) {
        let scripts: Vec<_> =
            command.scripts.iter().map(|script| format!("[{script}](../../scripts/{script}.txt)")).collect();
        let usage = command.usage().replace('|', "\\|");
        text.push_str(&format!("| `{usage}` | {} | {} |\n", command.summary, scripts.join("<br>")));
    }
    text
}

/// Returns whether a command causes or lifts a fault. This is inferred from the folders of its example scripts.
fn is_fault(command: &CommandInfo) -> bool {
    command.scripts.iter().any(|script| FAULT_FOLDERS.iter().any(|folder| script.starts_with(folder)))
}

/// The folders of scripts that show faults.
const FAULT_FOLDERS: [&str; 3] = ["network/", "process/", "disk/"];

#[test]
fn store_documentation_lists_all_message_types() {
    let (_, section) = read_page("docs/writing/stores.md").split_once("\n## Message types\n").expect("the section");
    for kind in PROTOCOLS.iter().flat_map(|protocol| protocol.all_message_types()) {
        assert!(section.contains(&format!("`{kind}`")), "docs/writing/stores.md does not say `{kind}`");
    }
}

/// Returns whether a line of a script has this command, alone or after a condition.
fn gives(command: &CommandInfo, line: &str) -> bool {
    let name_of = |text: &str| text.split([' ', '(']).next().unwrap_or_default().to_owned();
    let held = line.rsplit_once(": ").map(|(_, held)| name_of(held));
    let names: Vec<_> = held.into_iter().chain([name_of(line)]).collect();
    !line.starts_with('#') && command.names().any(|known| names.iter().any(|name| name == known))
}

/// Returns the names of the faults that a command can cause: `lie`, `torn`, …
fn choices(command: &CommandInfo) -> Vec<&str> {
    let choices = command.parameters.iter().filter(|parameter| parameter.key().is_none()).flat_map(|one| &one.choices);
    choices.filter_map(|choice| choice.split(' ').next()).collect()
}

fn text_of(script: &str) -> String {
    let path = format!("{}/scripts/{script}.txt", env!("CARGO_MANIFEST_DIR"));
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"))
}

#[test]
fn every_fault_kind_has_a_script() {
    for command in TABLE.commands().filter(|command| !command.scripts.is_empty()) {
        let texts: Vec<_> = command.scripts.iter().map(|script| text_of(script)).collect();
        for (script, text) in command.scripts.iter().zip(&texts) {
            assert!(text.lines().any(|line| gives(command, line)), "{script} gives no `{}`", command.name);
        }
        let lines: Vec<_> = texts.iter().flat_map(|text| text.lines()).filter(|line| gives(command, line)).collect();
        // These need the supervisor, so `supervisor/` has their scripts.
        for word in choices(command).into_iter().filter(|word| !["at", "fail", "sync", "truncate"].contains(word)) {
            let is_shown = lines.iter().any(|line| line.split([' ', '(', ')', ',']).any(|found| found == word));
            assert!(is_shown, "no script of `{}` gives `{word}`", command.name);
        }
    }
}

/// Returns the verdict and the transcript of a script, without the lines that echo a command.
fn effects(text: &str, without: &CommandInfo) -> (Verdict, Vec<String>) {
    let is_named = |protocol: &&Protocol| text.contains(&format!("protocol={}", protocol.name));
    let protocol = PROTOCOLS.iter().find(is_named).unwrap_or(&PROTOCOLS[0]);
    let setup = Setup { protocol, form: OutputForm::Transcript, spawner: InMemory };
    let Run { verdict, out, err } = in_memory::run(text, setup, Vec::new());
    assert!(!err.contains("error:"), "{err}");
    let is_echo = |line: &str| line.split_once(' ').is_some_and(|(_, command)| gives(without, command));
    // Warnings about faults without effect are left out, because they also differ if the fault has none.
    let is_warning = |line: &str| line.starts_with("         ! ");
    (verdict, out.lines().filter(|line| !is_echo(line) && !is_warning(line)).map(str::to_owned).collect())
}

/// If a fault had no effect, the transcript would be the same without it.
#[test]
fn every_fault_does_something_in_its_scripts() {
    let mut cases = Vec::new();
    for command in TABLE.commands().filter(|command| !command.scripts.is_empty() && command.name != "let") {
        // Without `let` or such a command, these scripts would have an incomplete block, or an unknown name.
        for script in command.scripts.iter().filter(|script| !script.starts_with("concurrency/")) {
            cases.push((command, script));
        }
    }
    assert!(cases.len() > 40, "only {} cases", cases.len());
    for (command, script) in cases.into_iter().step_by(one_of(5)) {
        let text = text_of(script);
        let without: String =
            text.lines().filter(|line| !gives(command, line)).map(|line| format!("{line}\n")).collect();
        assert_ne!(effects(&text, command), effects(&without, command), "`{}` in {script}", command.name);
    }
}
