//! Checks a script against the protocols that its servers run: commands about leaders, and types of messages.
//!
//! For the built-in protocols both are known, and a script for several of them must be valid under each. A user's own
//! program may have a leader and any types of messages, so it is not checked.

use std::collections::BTreeSet;

use splitbrain_core::base::{NamedServices, NodeName};
use splitbrain_orchestrator::NodeSpec;
use splitbrain_protocols::{Consistency, PROTOCOLS, Protocol};
use splitbrain_script as script;
use splitbrain_script::{Diagnostic, DiagnosticReport, Phase, Role, Source, nearest_choice};
use splitbrain_system::{DEFAULT_SEED, Settings};

use crate::command::{LeaderUse, Script, Statement};
use crate::commands::TABLE;
use crate::commands::clusters::no_server_error;
use crate::commands::concurrency::check_repeated_role;
use crate::commands::fault_periods::check_fault_periods;
use crate::commands::stalls::{check_stalled_node, check_stalls};
use crate::request_check::RequestCheck;
use crate::service_check::{check_listed_services, check_roles, check_service, named_services};

/// Parses a script, and gives its statements to `check`.
///
/// # Errors
/// The syntax errors, or else those that `check` finds.
pub fn parse_checked(
    source: &Source,
    check: impl FnOnce(&[Statement]) -> Vec<Diagnostic>,
) -> Result<Script, DiagnosticReport> {
    script::parse_with(&TABLE, source, check)
}

/// Returns the errors of a script. `chosen` is the protocol of the command line, which takes precedence over the
/// protocols of the script.
#[must_use]
pub fn check(statements: &[Statement], chosen: Option<&'static Protocol>) -> Vec<Diagnostic> {
    let mut script = ScriptCheck::new(statements, chosen);
    for statement in statements {
        script.check_line(statement);
    }
    let ScriptCheck { mut diagnostics, services, .. } = script;
    diagnostics.extend(check_fault_periods(statements));
    if diagnostics.is_empty() {
        diagnostics.extend(check_stalls(statements, &services));
    }
    diagnostics
}

/// Returns what the servers of a script lack for its first such command, and how to add that. Returns `None` if the
/// script has other errors.
#[must_use]
pub fn find_unmet_need(statements: &[Statement]) -> Option<String> {
    let mut script = ScriptCheck::new(statements, None);
    let mut immovable = None;
    for statement in statements {
        immovable = immovable.or_else(|| script.requests.system.immovable_client(statement));
        script.check_line(statement);
    }
    let of_client =
        immovable.map(|client| format!("`joinClient` cannot move {client}, whose program chooses its server"));
    let has_other_errors =
        script.diagnostics.len() > script.unmet_needs.len() || !check_fault_periods(statements).is_empty();
    if has_other_errors { None } else { script.unmet_needs.into_iter().next().or(of_client) }
}

/// Follows a script line by line, and collects its errors.
#[derive(Clone)]
pub(super) struct ScriptCheck {
    /// The protocol of the command line.
    chosen: Option<&'static Protocol>,
    /// The services and the servers of the whole script.
    services: NamedServices,
    servers: BTreeSet<NodeName>,
    allows_any_message_type: bool,
    has_drive: bool,
    /// The protocols under which the current line must be valid.
    protocols: Vec<&'static Protocol>,
    /// The program of the latest `run`.
    program: Option<NodeSpec>,
    has_role_command: bool,
    is_in_block: bool,
    requests: RequestCheck,
    diagnostics: Vec<Diagnostic>,
    /// Those that say that the servers lack something, each in one line.
    unmet_needs: Vec<String>,
}

impl ScriptCheck {
    pub fn new(statements: &[Statement], chosen: Option<&'static Protocol>) -> Self {
        Self {
            chosen,
            services: named_services(statements),
            servers: joined_nodes(statements).into_iter().filter(|node| node.is_server()).collect(),
            // Faults may precede the `run` that starts their servers, so a `run` anywhere allows all types.
            allows_any_message_type: statements.iter().any(|statement| statement.action.node_spec().is_some()),
            has_drive: statements.iter().any(|statement| statement.action.facts().takes_orders),
            protocols: vec![chosen.unwrap_or(&PROTOCOLS[0])],
            program: None,
            has_role_command: false,
            is_in_block: false,
            requests: RequestCheck::default(),
            diagnostics: Vec::new(),
            unmet_needs: Vec::new(),
        }
    }

    /// Checks the next line, which need not be one of the script.
    pub fn check_next(&mut self, statement: &Statement) -> Result<(), Vec<Diagnostic>> {
        if let Some(service) = statement.action.facts().service {
            self.services.add(&service);
        }
        let joined = joined_nodes(std::slice::from_ref(statement));
        self.servers.extend(joined.into_iter().filter(|node| node.is_server()));
        self.check_line(statement);
        if self.diagnostics.is_empty() { Ok(()) } else { Err(std::mem::take(&mut self.diagnostics)) }
    }

    fn check_line(&mut self, statement: &Statement) {
        if statement.action.facts().starts_no_server && !self.has_drive {
            self.diagnostics.push(no_server_error(statement.place));
        } else {
            self.report(check_stalled_node(statement, &self.services).or_else(|| check_arguments(statement)));
        }
        self.check_block(statement);
        self.check_program(statement);
        self.report(check_service(statement, self.program.as_ref(), &self.services));
        self.report(check_listed_services(statement, &self.services));
        self.has_role_command |= statement.action.facts().tells_leader;
        // A `role` without `of` is an error of its own, which later lines need not repeat.
        match check_roles(statement, &self.services, &self.servers, self.has_role_command) {
            Some(error) => self.diagnostics.push(error),
            None => self.report_need(statement, self.leader_error(statement)),
        }
        self.report_need(statement, self.request_error(statement));
        self.requests.note(statement);
        self.check_protocols(statement);
    }

    fn report(&mut self, error: Option<Diagnostic>) {
        if let Some(error) = error {
            self.diagnostics.push(error);
        }
    }

    /// Reports a command that the servers cannot serve. In a system file, that is an error of the description itself.
    fn report_need(&mut self, statement: &Statement, error: Option<Diagnostic>) {
        if let Some(error) = &error
            && !statement.is_of_system
        {
            let needing_sockets = statement.and_nested().find(|one| one.action.facts().needs.network);
            // No line turns a server of the node protocol into one with sockets.
            let need = if let Some(command) = needing_sockets
                && !self.is_networked()
            {
                format!("this `{}` needs servers with sockets", command.typed_name)
            } else {
                let remedy = error.help.as_ref().unwrap_or(&error.label).replace('\n', "; ");
                format!("{}; {remedy}", error.message)
            };
            self.unmet_needs.push(need);
        }
        self.report(error);
    }

    /// Returns whether servers that start now use TCP or UDP.
    fn is_networked(&self) -> bool {
        self.program.as_ref().is_some_and(|program| program.network.is_some())
    }

    fn check_block(&mut self, statement: &Statement) {
        match statement.command.phase {
            Phase::Block => self.is_in_block = true,
            Phase::BlockEnd => self.is_in_block = false,
            _ if self.is_in_block => self.report(check_in_block(statement)),
            _ => {}
        }
    }

    /// Notes the program of a `run`, which may conflict with the command line.
    fn check_program(&mut self, statement: &Statement) {
        let Some(program) = statement.action.node_spec() else { return };
        self.program = Some(program);
        if self.is_networked()
            && let Some(chosen) = self.chosen
        {
            self.diagnostics.push(refuse_protocol(statement, chosen));
        }
    }

    /// Returns the error for a leader that the master cannot determine.
    fn leader_error(&self, statement: &Statement) -> Option<Diagnostic> {
        if !self.is_networked() {
            return None;
        }
        if let Some(error) = check_reported_status(statement) {
            return Some(error);
        }
        if self.has_role_command || self.requests.system.offers_leader() {
            None
        } else {
            check_leader_command(statement)
        }
    }

    /// Returns the error for a command that the nodes cannot take.
    fn request_error(&self, statement: &Statement) -> Option<Diagnostic> {
        if !self.is_networked()
            && let Some(error) = check_network(statement)
        {
            return Some(error);
        }
        self.requests.check(statement)
    }

    /// Notes the protocols that a line chooses, and checks the line under each protocol in force.
    fn check_protocols(&mut self, statement: &Statement) {
        let listed = statement.action.facts().protocols;
        // A user's program takes the place of the built-in servers, whichever the script names after it.
        if !listed.is_empty() && self.program.is_none() {
            self.protocols = match self.chosen {
                Some(chosen) => vec![chosen],
                None => listed.to_vec(),
            };
        } else if statement.action.node_spec().is_some() {
            self.report(check_own_program(statement, &self.protocols));
            // The user's own program may have a leader and any types of messages.
            self.protocols.clear();
        }
        for protocol in &self.protocols {
            if let Some(error) = check_leadership(statement, protocol, &self.protocols) {
                self.diagnostics.push(error);
            }
            if !self.allows_any_message_type
                && let Some(error) = check_message_types(statement, protocol)
            {
                self.diagnostics.push(error);
            }
        }
    }
}

/// Returns the error in the arguments of a command, or of a command that is nested in it.
pub(super) fn check_arguments(statement: &Statement) -> Option<Diagnostic> {
    let own_error = |one: &Statement| one.action.argument_error(one.place).or_else(|| check_repeated_role(one));
    if let Some(error) = statement.and_nested().find_map(own_error) {
        return Some(error);
    }
    for nested in statement.and_nested().skip(1) {
        if let Some(words) = nested.action.facts().needs_own_line {
            let text = format!("a command with `{words}` cannot be part of `{}`", statement.typed_name);
            return Some(Diagnostic::new(text, nested.place).label("put this command on a line of its own"));
        }
    }
    None
}

/// Refuses `drive`, whose orders could start nodes of which the prompt knows nothing.
#[must_use]
pub fn check_at_prompt(statement: &Statement) -> Option<Diagnostic> {
    let facts = statement.action.facts();
    if facts.takes_orders {
        let error = Diagnostic::new("`drive` is not available at the prompt", statement.place);
        return Some(error.help("put it into a script, and run that with `master SCRIPT`"));
    }
    facts.starts_no_server.then(|| no_server_error(statement.place))
}

/// Refuses a command in a `par` block that would delay the start of the lines after it.
#[must_use]
pub fn check_in_block(statement: &Statement) -> Option<Diagnostic> {
    if !statement.action.facts().takes_time {
        return None;
    }
    let error =
        Diagnostic::new(format!("this `{}` is not allowed inside `par`", statement.typed_name), statement.place);
    Some(error.label("it lets time pass").help("run this command outside the block"))
}

/// Returns the first error of a command in a script for these protocols.
pub(super) fn check_command(statement: &Statement, protocols: &[&'static Protocol]) -> Option<Diagnostic> {
    let check = |protocol: &&Protocol| {
        check_leadership(statement, protocol, protocols).or_else(|| check_message_types(statement, protocol))
    };
    protocols.iter().find_map(check)
}

/// Returns the protocols that the script lists, in its order. Servers run the first one. Returns an empty list if the
/// script lists none before its first `run`.
#[must_use]
pub fn listed_protocols(statements: &[Statement]) -> Vec<&'static Protocol> {
    let before_run = statements.iter().take_while(|statement| statement.action.node_spec().is_none());
    before_run.flat_map(|statement| statement.action.facts().protocols).copied().collect()
}

/// Returns the seed of a script, if the command line names none.
#[must_use]
pub fn seed_of(statements: &[Statement]) -> u64 {
    statements.iter().find_map(|statement| statement.action.facts().seed).unwrap_or(DEFAULT_SEED)
}

/// Returns the first command that makes servers run a user's own program.
pub fn own_program(statements: &[Statement]) -> Option<&Statement> {
    let mut statements = statements.iter().flat_map(Statement::and_nested);
    statements.find(|statement| statement.action.node_spec().is_some())
}

/// Returns the first command that makes servers run a program that uses TCP or UDP.
pub fn networked_program(statements: &[Statement]) -> Option<&Statement> {
    let mut statements = statements.iter().flat_map(Statement::and_nested);
    statements.find(|statement| statement.action.node_spec().is_some_and(|spec| spec.network.is_some()))
}

/// Returns the command lines that a script gives to clients.
pub fn client_programs(statements: &[Statement]) -> impl Iterator<Item = Vec<String>> {
    let specs = statements.iter().flat_map(Statement::and_nested).filter_map(|statement| statement.action.node_spec());
    specs.map(|spec| spec.client).filter(|words| !words.is_empty())
}

/// Returns the names of the snapshots in a script, including those that a run may not reach.
#[must_use]
pub fn snapshot_names(statements: &[Statement]) -> Vec<&str> {
    statements
        .iter()
        .flat_map(Statement::and_nested)
        .filter_map(|statement| statement.action.facts().snapshot_name)
        .collect()
}

/// Returns the servers, and then the clients, that a script joins.
#[must_use]
pub fn joined_nodes(statements: &[Statement]) -> Vec<NodeName> {
    let mut settings = Settings::default();
    for statement in statements.iter().flat_map(Statement::and_nested) {
        statement.action.prepare(&mut settings);
    }
    settings.members.into_iter().chain(settings.clients).collect()
}

/// Refuses `run` in a script for several protocols: the script is run once for each, and the program would be the same
/// every time.
fn check_own_program(run: &Statement, listed: &[&Protocol]) -> Option<Diagnostic> {
    if listed.len() <= 1 {
        return None;
    }
    Some(
        Diagnostic::new("`run` cannot be combined with a list of several protocols", run.place)
            .label("servers run this program, whichever protocol is chosen")
            .help("name at most one protocol; with `run`, the protocol only determines which commands are allowed"),
    )
}

/// Returns the error for choosing a protocol on the command line although `run` makes servers use TCP or UDP.
fn refuse_protocol(run: &Statement, chosen: &Protocol) -> Diagnostic {
    let message = format!("`run` conflicts with --protocol {}: both choose the server program", chosen.name);
    Diagnostic::new(message, run.place).label("these servers use TCP or UDP").help("remove --protocol")
}

/// Refuses a command about leaders if servers use TCP or UDP, and no `role` command before it tells how to find the
/// leader.
fn check_leader_command(statement: &Statement) -> Option<Diagnostic> {
    let asking = statement.and_nested().find(|one| needs_leader(one))?;
    let diagnostic =
        Diagnostic::new("cannot determine the leader", asking.place).label("these servers do not report their role");
    Some(diagnostic.help(
        "add `role \"COMMAND\"` after the `run` line; COMMAND must exit with status 0 only on the leader\nfor a \
         console, add `console leader \"LINE\" ok=\"REGEX\"` instead",
    ))
}

/// Returns whether a command needs to know who leads. The command that is nested in it does not count.
pub(super) fn needs_leader(statement: &Statement) -> bool {
    let names_one = statement.roles().any(Role::needs_a_leader);
    names_one || statement.action.facts().leader_use.is_some()
}

/// Refuses an expectation that needs servers to report their role or term. Those that use TCP or UDP do not.
fn check_reported_status(statement: &Statement) -> Option<Diagnostic> {
    let (message, label, help) = match statement.action.facts().leader_use? {
        LeaderUse::LastingExpectation => (
            "`for` cannot watch the leader of these servers",
            "they do not report their role, so a brief change would go unnoticed",
            "to check at intervals, define `role`, and put `expect leader ...` and `wait 1s` into a `repeat` block",
        ),
        LeaderUse::Term => (
            "cannot use `expect term` with servers that use TCP or UDP",
            "they do not report a term",
            "ask the program itself, with `expect exec s1 \"COMMAND\" == TEXT`",
        ),
        LeaderUse::WholeCommand | LeaderUse::ClusterOptions | LeaderUse::Expectation => return None,
    };
    Some(Diagnostic::new(message, statement.place).label(label).help(help))
}

/// Refuses a command that needs nodes with a network of their own, if there are none.
fn check_network(statement: &Statement) -> Option<Diagnostic> {
    let running = statement.and_nested().find(|one| one.action.facts().needs.network)?;
    let message = format!("this `{}` command requires servers that were started with `network=ip`", running.typed_name);
    let diagnostic = Diagnostic::new(message, running.place).label("no `run` with `network=ip` is in effect here");
    Some(diagnostic.help(
        "add `run \"COMMAND\" network=ip` (in YAML, `- run: {command: COMMAND, network: ip}`) before the servers start, \
         or `network=localhost` for programs that share one machine",
    ))
}

/// Refuses a command about leaders under a protocol without one. `listed` are the protocols of the script.
fn check_leadership(statement: &Statement, protocol: &Protocol, listed: &[&Protocol]) -> Option<Diagnostic> {
    if protocol.consistency == Consistency::Consensus {
        return None;
    }
    let name = protocol.name;
    let mut roles = statement.and_nested().flat_map(|statement| statement.roles());
    let role = roles.find(|role| role.needs_a_leader());
    let message = match role {
        Some(role) => format!("the role `{}` does not exist in {name}", role.word()),
        None => statement.and_nested().find_map(|one| error_without_leader(one, name))?,
    };
    let leading = PROTOCOLS.iter().filter(|protocol| protocol.consistency == Consistency::Consensus);
    let leading: Vec<_> = leading.map(|protocol| format!("`protocol {}`", protocol.name)).collect();
    let also = if role.is_some() { "\nor select servers with `all`, `majority`, `minority` or `random`" } else { "" };
    let help = if listed.len() > 1 {
        format!("remove {name} from the protocols that this script declares{also}")
    } else {
        format!("use a protocol that has a leader: {}{also}", leading.join(" or "))
    };
    let label = format!("this command needs a leader, but {name} has none");
    let diagnostic = Diagnostic::new(message, statement.place).label(label).help(help);
    Some(diagnostic)
}

fn error_without_leader(statement: &Statement, protocol: &str) -> Option<String> {
    let command = statement.command.name;
    Some(match statement.action.facts().leader_use? {
        LeaderUse::WholeCommand => format!("`{command}` does not apply to {protocol}, which has no leader"),
        LeaderUse::ClusterOptions => format!("`reads` and `prevote` do not apply to {protocol}, which has no leader"),
        LeaderUse::Expectation | LeaderUse::LastingExpectation => format!("cannot use `expect leader` with {protocol}"),
        LeaderUse::Term => format!("cannot use `expect term` with {protocol}, which has no terms or ballots"),
    })
}

/// Refuses a type of messages that no node sends under this protocol.
fn check_message_types(statement: &Statement, protocol: &Protocol) -> Option<Diagnostic> {
    let known = || protocol.all_message_types();
    let mut named = statement.and_nested().flat_map(|command| &command.message_types);
    let unknown = named.find(|kind| known().all(|known| known != *kind))?;
    let near = match nearest_choice(unknown, known()) {
        Some(near) => format!("did you mean `{near}`?\n"),
        None => String::new(),
    };
    let owners = PROTOCOLS.iter().filter(|other| other.all_message_types().any(|known| known == unknown));
    let owners: Vec<_> = owners.map(|owner| owner.name).collect();
    let elsewhere = if owners.is_empty() {
        String::new()
    } else {
        format!("`{unknown}` messages exist only in {}\n", owners.join(" and "))
    };
    let listed: Vec<_> = known().collect();
    let diagnostic =
        Diagnostic::new(format!("unknown message type `{unknown}` for {}", protocol.name), statement.place)
            .label(format!("this command refers to `{unknown}` messages, which {} never sends", protocol.name))
            .help(format!("{elsewhere}{near}valid message types for {}: {}", protocol.name, listed.join(", ")));
    Some(diagnostic)
}
