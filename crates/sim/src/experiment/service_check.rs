//! Checks the program of a named service: it has a network, and its placeholders name services that exist.

use splitbrain_core::base::NamedServices;
use splitbrain_script::Diagnostic;

use crate::cluster::NodeSpec;
use crate::experiment::command::Statement;
use crate::experiment::placeholders::listed_services;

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
    let Some(program) = program.filter(|program| program.network.is_some()) else {
        let error = Diagnostic::new(format!("service `{name}` needs a program that uses TCP or UDP"), statement.place);
        let help = format!("put `run \"COMMAND\" network=ip` first, or name other servers with `let {name} = s1,s2`");
        return Some(error.help(help));
    };
    let values = program.environment.iter().map(|(_, value)| value);
    let mut listed = program.words.iter().chain(&program.client).chain(values).flat_map(|text| listed_services(text));
    let unknown = listed.find(|listed| *listed != name && others.named(listed).is_none())?;
    Some(unknown_service(statement, unknown, &format!("the `run` line of `{name}`")))
}

/// Returns the error for a placeholder in the command line of `exec` or the like, if it names none of the `services`.
pub(super) fn check_listed_services(statement: &Statement, services: &NamedServices) -> Option<Diagnostic> {
    // In a script without services, such text is no placeholder.
    if services.all().is_empty() || !statement.and_nested().any(|one| one.action.facts().needs.network) {
        return None;
    }
    let text = statement.canonical();
    let unknown = listed_services(&text).find(|listed| services.named(listed).is_none())?;
    Some(unknown_service(statement, unknown, "this command"))
}

fn unknown_service(statement: &Statement, unknown: &str, user: &str) -> Diagnostic {
    Diagnostic::new(format!("unknown service `{unknown}`"), statement.place)
        .label(format!("{user} contains `{{{unknown}:PATTERN}}`"))
        .help(format!("correct the name, or start the service with `cluster service={unknown} servers=1`"))
}
