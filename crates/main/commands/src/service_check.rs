//! Checks what named services require of a script: programs with a network, names that exist and mean nothing else,
//! and roles that say which service they are about.

use std::collections::BTreeSet;

use splitbrain_core::base::{NamedServices, NodeName};
use splitbrain_script::{Diagnostic, Syntax};

use crate::command::Statement;
use crate::commands::TABLE;
use crate::placeholders::listed_services;
use crate::roles::is_about_replicas;
use splitbrain_orchestrator::NodeSpec;

/// Returns the services that these commands start.
pub fn named_services<'s>(statements: impl IntoIterator<Item = &'s Statement>) -> NamedServices {
    let mut services = NamedServices::default();
    for service in statements.into_iter().filter_map(|statement| statement.action.facts().service) {
        services.add(&service);
    }
    services
}

/// Returns the error in a command that starts a service with `program`, or with built-in servers.
pub(super) fn check_service(
    statement: &Statement,
    program: Option<&NodeSpec>,
    others: &NamedServices,
) -> Option<Diagnostic> {
    let name = statement.action.facts().service?.name;
    if stands_in_place_of_nodes(&name) {
        let error = Diagnostic::new(format!("`{name}` is a reserved word"), statement.place);
        return Some(error.help("choose another name, such as `db`"));
    }
    let Some(program) = program.filter(|program| program.network.is_some()) else {
        let error = Diagnostic::new(format!("service `{name}` needs a program that uses TCP or UDP"), statement.place);
        let help = format!("put `run \"COMMAND\" network=ip` first, or name other servers with `let {name} = s1,s2`");
        return Some(error.help(help));
    };
    let mut listed = program.templates().flat_map(|text| listed_services(text));
    let unknown = listed.find(|listed| *listed != name && others.named(listed).is_none())?;
    Some(unknown_service(statement, unknown, &format!("the `run` line of `{name}`")))
}

/// Returns the error for a placeholder in the command line of `exec` or the like, if it names none of the `services`.
pub(super) fn check_listed_services(statement: &Statement, services: &NamedServices) -> Option<Diagnostic> {
    // In a script without services, such text is not a placeholder.
    if services.all().is_empty() || !statement.and_nested().any(|one| one.action.facts().needs.network) {
        return None;
    }
    let text = statement.canonical();
    let unknown = listed_services(&text).find(|listed| services.named(listed).is_none())?;
    Some(unknown_service(statement, unknown, "this command"))
}

/// Returns whether a command takes this word where it also takes nodes, as in `partition bridge`.
fn stands_in_place_of_nodes(word: &str) -> bool {
    let mut parameters = TABLE.commands().flat_map(|command| &command.parameters);
    parameters.any(|parameter| parameter.syntax == Syntax::Groups && parameter.choices.iter().any(|it| it == word))
}

/// Refuses a command that would treat `servers` of several services as the replicas of one system. `are_limited` says
/// whether the latest `role` has the option `of`.
pub(super) fn check_roles(
    statement: &Statement,
    services: &NamedServices,
    servers: &BTreeSet<NodeName>,
    are_limited: bool,
) -> Option<Diagnostic> {
    // The help takes the largest service as its example, and the first of equally large ones.
    let largest = services.all().iter().rev().max_by_key(|service| service.numbers.len())?;
    if services.groups(servers.iter().copied()).len() < 2 {
        return None;
    }
    statement.and_nested().find_map(|command| ambiguous_role(command, &largest.name, are_limited))
}

/// Returns the error for a command that does not say which service it is about. The help proposes `example`.
fn ambiguous_role(statement: &Statement, example: &str, are_limited: bool) -> Option<Diagnostic> {
    let facts = statement.action.facts();
    let error = |what: &str| Diagnostic::new(format!("`{what}` is ambiguous among several services"), statement.place);
    if facts.tells_leader && facts.limited_to.is_none() {
        let help = format!("name the service after it has started: `{} of={example}`", statement.canonical());
        return Some(error("role").help(help));
    }
    if are_limited {
        return None;
    }
    let uses_leader = facts.leader_use.is_some() && facts.service.is_none();
    let what = match statement.roles().find(|role| is_about_replicas(*role)) {
        Some(role) => role.word().to_owned(),
        None if facts.divides_servers || uses_leader => statement.canonical(),
        None => return None,
    };
    let help = format!(
        "name servers such as {example}1, or put `role \"COMMAND\" of={example}` first; COMMAND must succeed only on \
         the leader"
    );
    Some(error(&what).help(help))
}

fn unknown_service(statement: &Statement, unknown: &str, user: &str) -> Diagnostic {
    Diagnostic::new(format!("unknown service `{unknown}`"), statement.place)
        .label(format!("{user} contains `{{{unknown}:PATTERN}}`"))
        .help(format!("correct the name, or start the service with `cluster service={unknown} servers=1`"))
}
