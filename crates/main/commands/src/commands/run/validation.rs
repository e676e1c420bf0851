//! Finds the errors in the options of `run`: combinations that cannot work, invalid names and placeholders.

use std::ops::RangeInclusive;
use std::path::Path;

use splitbrain_core::addresses::address_of;
use splitbrain_core::base::placeholders::fill_in_with_sums;
use splitbrain_core::base::{NamedServices, NodeName, OutsideService, Span};
use splitbrain_core::http_request::HttpRequest;
use splitbrain_script::{Diagnostic, OutputPattern, SourceSpan};

use crate::commands::run::RunProgram;
use crate::http_check::{check_http_request, check_pattern};
use crate::placeholders::{check_placeholder_spelling, refuse_round_placeholder};
use splitbrain_orchestrator::{DumpSource, NodeSpec, OptionRequirement, ProgramNetwork, Servers, fill_in_with_network};

/// The limit of `useradd`.
const MAX_USER_NAME_BYTES: usize = 32;
/// The values of the options `timeout` and `cost`.
const TIMEOUTS: RangeInclusive<Span> = Span::milliseconds(100)..=Span::seconds(600);
const COSTS: RangeInclusive<Span> = Span(1)..=Span::seconds(1);

impl RunProgram {
    /// Returns the first error in the options.
    pub(super) fn validate(&self, place: SourceSpan) -> Option<Diagnostic> {
        let spec = self.spec();
        if let Some(error) = self.check_image(place).or_else(|| self.check_durations(place)) {
            return Some(error);
        }
        if let Some(error) = check_shared_paths(&spec, place) {
            return Some(error);
        }
        if self.network.is_none() && spec.port.is_none() && spec.image.is_none() {
            return check_without_network(&spec, place);
        }
        self.check_outside(&spec, place)
            .or_else(|| self.check_access(place))
            .or_else(|| self.check_system_options(&spec, place))
            .or_else(|| self.system_commands().find_map(|(option, words)| check_http_request(option, words, place)))
            .or_else(|| self.check_shared_port(place))
            .or_else(|| check_hostnames(&spec, place))
            .or_else(|| check_user(&spec, place))
            .or_else(|| self.check_placeholders(place))
    }

    /// Refuses external services in virtual time, and on the port of the servers.
    fn check_outside(&self, spec: &NodeSpec, place: SourceSpan) -> Option<Diagnostic> {
        if spec.network == Some(ProgramNetwork::Localhost) && spec.has_changing_addresses {
            let error = Diagnostic::new("`addresses=changing` cannot be combined with `network=localhost`", place);
            return Some(error.label("these servers share one address"));
        }
        if spec.network == Some(ProgramNetwork::Localhost) && self.outside.is_some() {
            let text = "`outside` cannot be combined with `network=localhost`";
            let label = "`outside` needs real time, and `network=localhost` needs virtual time";
            return Some(Diagnostic::new(text, place).label(label));
        }
        let server_port = spec.port.as_ref()?.common()?;
        let taken = spec.outside.iter().find(|service| service.port == server_port)?;
        let OutsideService { name, port, host, host_port } = taken;
        let text = format!("the `outside` option uses port {port}, but the servers listen on that port");
        // The help proposes any other port. The greatest one is 65,535.
        let other = if *port < 60_000 { port + 1_000 } else { port - 1_000 };
        let label = format!("this command uses port {port} for both the servers and `{name}`");
        let help = format!(
            "write `{name}:{other}={host}:{host_port}`, so that nodes reach {host}:{host_port} by connecting \
             to {name}:{other}"
        );
        Some(Diagnostic::new(text, place).label(label).help(help))
    }

    /// Requires that requests have at most one way to reach the servers.
    fn check_access(&self, place: SourceSpan) -> Option<Diagnostic> {
        if self.read.is_some() != self.write.is_some() || self.read.is_some() && self.gateway.is_some() {
            let text = "`read` and `write` must be given together, and cannot be combined with `gateway`";
            return Some(Diagnostic::new(text, place).label("give either both `read` and `write`, or `gateway`"));
        }
        if self.adapter.is_some() && (self.read.is_some() || self.gateway.is_some()) {
            let text = "`adapter` cannot be combined with `gateway`, `read` or `write`";
            return Some(Diagnostic::new(text, place).label("give only one way for requests to reach the servers"));
        }
        None
    }

    /// Refuses a request that would reach one server in the name of all, which would hide their differences.
    fn check_shared_port(&self, place: SourceSpan) -> Option<Diagnostic> {
        if self.network != Some(ProgramNetwork::Localhost) || self.servers == Some(1) {
            return None;
        }
        let has_fixed_port = |words: &[String]| {
            HttpRequest::is_meant_by(words) && HttpRequest::parse(words).is_ok_and(|it| it.port.parse::<u16>().is_ok())
        };
        let (option, _) = self.system_commands().find(|(option, words)| *option != "setup" && has_fixed_port(words))?;
        let error = Diagnostic::new(format!("the request in `{option}` has the same port for all servers"), place);
        Some(error.label("`network=localhost` shares all ports").help("give each server its own, as in `{id+8000}`"))
    }

    fn check_durations(&self, place: SourceSpan) -> Option<Diagnostic> {
        let options = [("timeout", self.timeout, TIMEOUTS), ("cost", self.cost, COSTS)];
        options.into_iter().find_map(|(key, given, allowed)| {
            let given = given.filter(|given| !allowed.contains(given))?;
            let error = Diagnostic::new(format!("`{key}={given}` is out of range"), place);
            Some(error.help(format!("choose a duration from {} to {}", allowed.start(), allowed.end())))
        })
    }

    /// Refuses the options about operations and state that nothing would use.
    fn check_system_options(&self, spec: &NodeSpec, place: SourceSpan) -> Option<Diagnostic> {
        let asks_adapter = [&spec.store, &spec.chain].contains(&&Some(DumpSource::Adapter));
        if asks_adapter && self.adapter.is_none() {
            let error = Diagnostic::new("there is no adapter that could show the state", place);
            return Some(error.help("add `adapter=\"COMMAND\"`, or name a command that prints the state"));
        }
        let has_commands = self.read.is_some();
        if has_commands && self.cas.as_ref().is_some_and(|words| words == &["yes"]) {
            let error = Diagnostic::new("`read` and `write` cannot express compare-and-set", place);
            return Some(error.help("give `cas` a command with `{key}`, `{from}` and `{to}`, or remove it"));
        }
        if !has_commands && (self.cas_command().is_some() || self.missing.is_some() || self.mismatch.is_some()) {
            let error = Diagnostic::new("`missing`, `mismatch` and a command for `cas` need `read` and `write`", place);
            return Some(
                error.help("otherwise `cas` is `yes` or `no`; for a console, put patterns on the `console` line"),
            );
        }
        if self.cas_command().is_some_and(|words| !HttpRequest::is_meant_by(words)) && self.mismatch.is_none() {
            let error = Diagnostic::new("a command for `cas` needs `mismatch`", place);
            return Some(
                error.help("add a pattern for its response if the key has another value: `mismatch=\"REGEX\"`"),
            );
        }
        let patterns = [("missing", &self.missing), ("mismatch", &self.mismatch)];
        if let Some(error) = patterns.iter().find_map(|(key, text)| check_pattern(key, text.as_ref()?, place)) {
            return Some(error);
        }
        let refused = self.refused.as_ref()?;
        if spec.access.is_none() {
            let error = Diagnostic::new("`refused` needs `adapter`, `gateway`, or `read` and `write`", place);
            return Some(error.help("for a console, put `refused=` on the `console` line"));
        }
        let reason = match OutputPattern::new(refused) {
            Ok(pattern) if pattern.is_match("") => {
                "it matches every error, so writes could take effect twice".to_owned()
            }
            Ok(_) => return None,
            Err(reason) => reason,
        };
        Some(Diagnostic::new("invalid regular expression in `refused`", place).help(reason))
    }

    fn check_placeholders(&self, place: SourceSpan) -> Option<Diagnostic> {
        let lacks = |command: &Option<Vec<String>>, placeholder: &str| {
            command.as_ref().is_some_and(|words| !words.iter().any(|word| word.contains(placeholder)))
        };
        if lacks(&self.read, "{key}") || lacks(&self.write, "{key}") || lacks(&self.write, "{value}") {
            let text = "`read` must contain `{key}`, and `write` must contain both `{key}` and `{value}`";
            return Some(Diagnostic::new(text, place).label("a placeholder is missing"));
        }
        let cas = self.cas_command().cloned();
        if ["{key}", "{from}", "{to}"].iter().any(|placeholder| lacks(&cas, placeholder)) {
            let error =
                Diagnostic::new("`cas` must be `yes`, `no`, or a command with `{key}`, `{from}` and `{to}`", place);
            return Some(error.label("a placeholder is missing"));
        }
        let commands = self.system_commands().map(|(_, words)| words).chain(&self.client).chain(&self.adapter);
        let clients = commands.flatten();
        let values = self.environment.iter().flatten().map(|(_, value)| value);
        let texts: Vec<_> = self.command.iter().chain(&self.folder).chain(values).chain(clients).collect();
        let round = texts.iter().find_map(|text| refuse_round_placeholder(text, place));
        round.or_else(|| check_placeholder_spelling(texts, place))
    }
}

/// Refuses the options that need a network, in a command that has none.
fn check_without_network(spec: &NodeSpec, place: SourceSpan) -> Option<Diagnostic> {
    if let Some(key) = spec.option_requiring(OptionRequirement::NetworkChoice) {
        let help = "add `network=localhost` if the programs call each other on one machine, or `network=ip` if \
                    each has its own host";
        let text = format!("the option `{key}` requires `network`");
        return Some(Diagnostic::new(text, place).label("this command sets no network").help(help));
    }
    let key = spec.option_requiring(OptionRequirement::Network)?;
    let text = format!("the option `{key}` applies only to programs that use TCP or UDP");
    let help = "if the program uses TCP or UDP, add `network=ip` after the command";
    Some(Diagnostic::new(text, place).label("this command does not set `network=ip`").help(help))
}

/// Refuses what only a node or a shell can expand. It would become the name of a new directory.
fn check_shared_paths(spec: &NodeSpec, place: SourceSpan) -> Option<Diagnostic> {
    let node = NodeName::server(1);
    let is_invalid = |path: &&String| {
        let is_other_home = path.split('/').next().is_some_and(|first| first.starts_with('~') && first != "~");
        path.is_empty() || is_other_home || fill_in_with_sums(path, node).contains(['{', '$', '*'])
    };
    let path = spec.shared.iter().find(is_invalid)?;
    let error = Diagnostic::new(format!("invalid path `{path}` in `share`"), place).label("in this command");
    Some(error.help("name a file or directory of the host; only `~/`, `{name}` and `{id}` are expanded"))
}

fn check_hostnames(spec: &NodeSpec, place: SourceSpan) -> Option<Diagnostic> {
    let name = spec.names.iter().find(|name| !is_hostname(name))?;
    let text = format!("invalid hostname `{name}` in `names`");
    let help = "use only letters, digits, `-`, `_`, `.` and `{id}`; `localhost` and node names such as s1 are reserved";
    Some(Diagnostic::new(text, place).label("in the `names` option of this command").help(help))
}

/// Returns whether a name is a valid hostname once its placeholders are expanded for a sample cluster.
fn is_hostname(name: &str) -> bool {
    let servers = Servers {
        names: &[NodeName::server(1), NodeName::server(2)],
        services: &NamedServices::default(),
        address_of: &address_of,
    };
    let name = fill_in_with_network(name, NodeName::server(1), servers, Path::new("/"));
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || ['-', '_', '.'].contains(&c);
    name.chars().all(is_allowed) && name != "localhost" && name.parse::<NodeName>().is_err()
}

fn check_user(spec: &NodeSpec, place: SourceSpan) -> Option<Diagnostic> {
    let name = spec.options.user.as_ref()?;
    if is_user_name(name) {
        return None;
    }
    let text = format!("invalid user name `{name}`");
    let help =
        format!("use at most {MAX_USER_NAME_BYTES} letters, digits, `_` and `-`, and start with a letter or `_`");
    Some(Diagnostic::new(text, place).label("in the `user` option of this command").help(help))
}

fn is_user_name(name: &str) -> bool {
    name.len() <= MAX_USER_NAME_BYTES
        && name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && name.chars().all(|character| character.is_ascii_alphanumeric() || ['_', '-'].contains(&character))
}
