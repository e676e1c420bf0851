//! Refuses a command that needs a part which the system lacks, and names the line to add.
//!
//! The system is the program of the last `run` line, with the `console` and `role` lines after it. The built-in servers
//! lack nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use splitbrain_core::base::{NodeName, counted};
use splitbrain_core::http_request::HttpRequest;
use splitbrain_core::node_options::ConsoleKind;
use splitbrain_core::store::Operation;
use splitbrain_orchestrator::{ConsoleDescription, NodeSpec, PartSource, ProgramNetwork, SystemPart};
use splitbrain_protocols::Consistency;
use splitbrain_script::{Claim, Diagnostic, Nested, Phase, SourceSpan};
use splitbrain_system::Settings;

use crate::command::{Statement, SystemNeed};
use crate::commands::TABLE;
use crate::commands::action_definitions::{ADD, DeclareAction, REMOVE, UPGRADE};
use crate::commands::console_lines::LineForm;
use crate::commands::expectations::Expect;
use crate::commands::workloads::CallServer;

const MANUAL: &str = "see `master help manual system-files`";
/// The words that begin lines, but are not in the table of commands.
const RESERVED_WORDS: [&str; 4] = ["may", "param", "repeat", "include"];

/// `MAX_ARG_STRLEN` of Linux with pages of 4 KiB, without the final NUL.
const MAX_ARGUMENT_BYTES: usize = (1 << 17) - 1;

/// What the lines so far say about the system.
#[derive(Clone, Default)]
pub struct SystemCheck {
    /// `None` for the built-in servers.
    spec: Option<Rc<NodeSpec>>,
    /// Whether a node has started with that program.
    has_started: bool,
    is_from_file: bool,
    is_in_block: bool,
    /// The names of the declared actions.
    actions: BTreeSet<String>,
    has_services: bool,
    /// The systems with which servers have started.
    started_systems: Vec<Option<Rc<NodeSpec>>>,
    /// The system with which each client has joined.
    clients: BTreeMap<NodeName, Option<Rc<NodeSpec>>>,
}

impl SystemCheck {
    /// Notes what a line says about the system, and the nodes that it starts.
    pub fn note(&mut self, statement: &Statement) {
        self.is_from_file |= statement.is_of_system;
        match statement.command.phase {
            Phase::Block => self.is_in_block = true,
            Phase::BlockEnd => self.is_in_block = false,
            _ => {}
        }
        let mut joined = Settings::default();
        for one in statement.and_nested() {
            if let Some(spec) = one.action.node_spec() {
                self.spec = Some(Rc::new(spec));
                self.has_started = false;
            }
            if let (Some(description), Some(spec)) = (one.action.facts().console_line, &mut self.spec) {
                Rc::make_mut(spec).describe_console(description);
            }
            if let (Some(driver), Some(spec)) = (one.action.facts().driver, &mut self.spec) {
                Rc::make_mut(spec).describe_driver(driver);
            }
            self.actions.extend(one.action.facts().declares_action.map(str::to_owned));
            self.has_services |= one.action.facts().service.is_some();
            one.action.prepare(&mut joined);
        }
        self.has_started |= !joined.members.is_empty() || !joined.clients.is_empty();
        if !joined.members.is_empty() && self.started_systems.last() != Some(&self.spec) {
            self.started_systems.push(self.spec.clone());
        }
        for client in joined.clients {
            self.clients.entry(client).or_insert_with(|| self.spec.clone());
        }
    }

    /// Returns the program of the last `run` line, with its `console` lines so far.
    pub fn spec(&self) -> Option<&NodeSpec> {
        self.spec.as_deref()
    }

    /// Returns whether servers with sockets can be asked who leads, without a `role` line.
    pub fn offers_leader(&self) -> bool {
        self.spec.as_ref().is_some_and(|spec| spec.offers(SystemPart::Leader))
    }

    /// Returns the client that the next line has to move to another server, if its own program chooses the server.
    pub fn immovable_client(&self, statement: &Statement) -> Option<NodeName> {
        let client = statement.action.facts().joins.filter(|_| !statement.is_optional)?;
        let spec = self.clients.get(&client)?.as_ref()?;
        let is_typed = |part| matches!(spec.source_of(part), Some(PartSource::Console(_)));
        let chooses_server = !spec.client.is_empty() && (is_typed(SystemPart::Put) || is_typed(SystemPart::Get));
        chooses_server.then_some(client)
    }

    /// Returns the error in the next line, if it has one.
    pub fn check(&self, statement: &Statement) -> Option<Diagnostic> {
        if self.is_from_file && !statement.is_of_system && statement.action.node_spec().is_some() {
            let error = Diagnostic::new("`run` conflicts with --system: both choose the servers", statement.place);
            return Some(error.help("remove this line, or run the script without --system"));
        }
        let mut must_be_instant = self.is_in_block;
        for one in statement.and_nested() {
            let error = self
                .check_console_line(one)
                .or_else(|| self.check_driver(one))
                .or_else(|| self.check_declaration(one))
                .or_else(|| self.check_action(one))
                .or_else(|| self.check_size(one))
                .or_else(|| self.check_setup(one))
                .or_else(|| self.check_call(one))
                .or_else(|| self.check_operation(one));
            if let Some(error) = error.or_else(|| self.check_need(one, must_be_instant)) {
                return Some(error);
            }
            must_be_instant |= one.command.nested == Some(Nested::Instant);
        }
        None
    }

    fn check_console_line(&self, statement: &Statement) -> Option<Diagnostic> {
        let description = statement.action.facts().console_line?;
        let error = |message: &str| Diagnostic::new(message, statement.place);
        let (Some(spec), false) = (&self.spec, self.has_started) else {
            let help = "put it after the `run` line that it describes, and before the nodes start";
            return Some(error("`console` must follow `run`").help(help));
        };
        if spec.options.console != ConsoleKind::Terminal {
            let help = "give `run` the option `network=localhost`, or `network=ip console=terminal`";
            return Some(error("`console` needs programs on terminals").help(help));
        }
        let part = match description {
            ConsoleDescription::Part(part, _) => part,
            ConsoleDescription::Start(line) => {
                let lacks_program = line.is_for_clients && spec.client.is_empty();
                return lacks_program.then(|| error("clients run no program").help("give `run` the option `client`"));
            }
        };
        let is_described = match part {
            SystemPart::Store => spec.store.is_some(),
            SystemPart::Chain => spec.chain.is_some(),
            SystemPart::Cas => spec.lacks_cas,
            SystemPart::Put | SystemPart::Get | SystemPart::Leader => false,
        };
        if is_described || spec.consoles.contains_key(&part) {
            return Some(
                error(&format!("`{}` is described twice", part.word())).help("remove one of the descriptions"),
            );
        }
        None
    }

    fn check_driver(&self, statement: &Statement) -> Option<Diagnostic> {
        let facts = statement.action.facts();
        let spec = self.spec.as_ref()?;
        if facts.routes_to_drivers == Some(true) && spec.driver.is_none() {
            let error = Diagnostic::new("this `route` needs a system with a driver", statement.place);
            let help = "after the `run` line, add `driver \"COMMAND\"`; see `master help manual drivers`";
            return Some(error.label("no line says how a client uses these servers").help(help));
        }
        facts.driver?;
        let (message, help) = if self.has_started {
            ("`driver` must follow `run`", "put it after the `run` line that it describes, and before the nodes start")
        } else if spec.driver.is_some() {
            ("`driver` is described twice", "remove one of the descriptions")
        } else if !spec.client.is_empty() {
            ("clients cannot have both a program and a driver", "remove this line, or the option `client` of `run`")
        } else {
            return None;
        };
        Some(Diagnostic::new(message, statement.place).help(help))
    }

    fn check_declaration(&self, statement: &Statement) -> Option<Diagnostic> {
        let name = statement.action.facts().declares_action?;
        let is_taken = TABLE.find(name).is_some() || RESERVED_WORDS.contains(&name);
        if is_taken && ![ADD, REMOVE, UPGRADE].contains(&name) {
            let error = Diagnostic::new(format!("`{name}` is a command, so it cannot name an action"), statement.place);
            return Some(error.help("choose another name"));
        }
        let has_image = statement.action.downcast::<DeclareAction>()?.has_image();
        let error = Diagnostic::new("`image` needs servers that run in an image", statement.place);
        (has_image && self.spec.as_ref()?.image.is_none()).then(|| error.help("give `run` the option `image` too"))
    }

    /// Refuses an action that no line declares.
    fn check_action(&self, statement: &Statement) -> Option<Diagnostic> {
        let name = statement.action.facts().performs_action?;
        if [ADD, UPGRADE].contains(&name) && self.has_services {
            let error = Diagnostic::new(format!("`{name}` cannot be used with named services"), statement.place);
            return Some(error.help("use `run` and `joinServer`; see `master help manual servers`"));
        }
        if self.actions.contains(name) {
            return None;
        }
        let (lack, line) = match name {
            ADD => ("add a server".to_owned(), "add \"COMMAND\" run=\"COMMAND\"".to_owned()),
            REMOVE => ("remove a server".to_owned(), "remove \"COMMAND\"".to_owned()),
            UPGRADE => ("be upgraded".to_owned(), "upgrade \"COMMAND\"".to_owned()),
            _ => (format!("perform `{name}`"), format!("action {name} \"COMMAND\"")),
        };
        let message = format!("this `{}` needs a system that can {lack}", statement.typed_name);
        let help = format!("after the `run` line, add `{line}`; see `master help manual actions`");
        Some(Diagnostic::new(message, statement.place).label("no line says how these servers do that").help(help))
    }

    /// Refuses a cluster of a size that the program does not support.
    fn check_size(&self, statement: &Statement) -> Option<Diagnostic> {
        if statement.command.phase != Phase::ClusterSetup {
            return None;
        }
        let wanted = self.spec.as_ref()?.servers?;
        let mut joined = Settings::default();
        statement.action.prepare(&mut joined);
        let count = joined.members.len() as u64;
        if count == wanted {
            return None;
        }
        let message = format!("this script starts {}, but the system needs {wanted}", counted(count, "server"));
        let help = "to let a script adapt, declare `param servers = N` in it, and write `cluster servers=$servers`";
        Some(Diagnostic::new(message, statement.place).label(format!("`run` has `servers={wanted}`")).help(help))
    }

    /// Refuses to start the first server of a system that would never be formed.
    fn check_setup(&self, statement: &Statement) -> Option<Diagnostic> {
        self.spec.as_ref()?.setup.as_ref()?;
        let mut joined = Settings::default();
        statement.action.prepare(&mut joined);
        if joined.members.is_empty()
            || statement.command.phase == Phase::ClusterSetup
            || !self.started_systems.is_empty()
        {
            return None;
        }
        let error = Diagnostic::new("the system has a `setup` command, which only `cluster` runs", statement.place);
        Some(error.help("start the first servers with `cluster servers=N`"))
    }

    /// Refuses a request for one server, if only the programs of clients take requests.
    fn check_call(&self, statement: &Statement) -> Option<Diagnostic> {
        statement.action.downcast::<CallServer>()?;
        self.spec.as_ref().filter(|spec| spec.types_requests() && !spec.client.is_empty())?;
        let error = Diagnostic::new("`call` cannot reach these servers", statement.place);
        Some(error.label("operations are typed at the programs of clients").help("use `put`, `get` or `cas`"))
    }

    /// Checks an operation against the system of its client.
    fn check_operation(&self, statement: &Statement) -> Option<Diagnostic> {
        let (client, operation) = match statement.action.facts().claim {
            Some(Claim::Get { client, key, .. }) => (client.name, Operation::Get { key: key.as_str().into() }),
            _ => statement.action.operation()?,
        };
        let place = statement.place;
        let own = self.clients.get(&client)?.as_ref();
        let is_built_in = own.is_none_or(|spec| spec.network.is_none());
        if is_built_in && self.spec.as_ref().is_some_and(|spec| spec.network.is_some()) {
            let error = Diagnostic::new(format!("{client} cannot send requests to servers with sockets"), place);
            return Some(error.label("it has joined before their `run` line").help("use a client that joins after it"));
        }
        let part = SystemPart::of(&operation);
        match own?.source_of(part) {
            None => Some(refuse_part(own?, part, statement)),
            Some(PartSource::Console(line)) if splits_key(&line.text, &operation) => {
                let error = Diagnostic::new("the key has a space, and `console` types it without quotes", place);
                Some(error.help("choose another key, or quote `{key}` as your program expects it"))
            }
            Some(PartSource::Command(words)) if !HttpRequest::is_meant_by(words) && is_too_long(words, &operation) => {
                let error = Diagnostic::new("a key or value is too long for a command line", place);
                let label = format!("Linux limits an argument to {MAX_ARGUMENT_BYTES} bytes");
                Some(error.label(label).help("choose a shorter text, or use an HTTP request or `adapter=`"))
            }
            Some(PartSource::Command(_) | PartSource::Console(_)) => check_plain_words(&operation, place),
            Some(PartSource::NodeProtocol | PartSource::Translator) => None,
        }
    }

    /// Checks what a command needs. `must_be_instant` says that it is in `par` or `when`.
    fn check_need(&self, statement: &Statement, must_be_instant: bool) -> Option<Diagnostic> {
        let spec = self.spec.as_ref()?;
        let facts = statement.action.facts();
        // Whether a server with the node protocol reports a part shows only when it is asked.
        if spec.network.is_none() && facts.system_need != SystemNeed::BuiltInLogs {
            return None;
        }
        let is_sampled = samples_state(spec, facts.system_need);
        if is_sampled && must_be_instant {
            let message = format!("this `{}` cannot be part of `par` or `when`", statement.typed_name);
            let error = Diagnostic::new(message, statement.place).label(SAMPLING_TAKES_TIME);
            return Some(error.help("put it on a line of its own"));
        }
        if is_sampled && statement.action.downcast::<Expect>().is_some_and(Expect::is_lasting) {
            let error = Diagnostic::new("`for` cannot watch the state of these servers", statement.place);
            let help = "to check at intervals, put `expect ...` and `wait 1s` into a `repeat` block";
            return Some(error.label(SAMPLING_TAKES_TIME).help(help));
        }
        let error = self.refuse_unmet(spec, facts.system_need, statement)?;
        // The command may name the servers of an earlier `run` line.
        if facts.selects_servers && self.any_started_system_meets(facts.system_need, statement) {
            None
        } else {
            Some(error)
        }
    }

    fn any_started_system_meets(&self, need: SystemNeed, statement: &Statement) -> bool {
        self.started_systems.iter().any(|spec| match spec {
            Some(spec) if spec.network.is_some() => self.refuse_unmet(spec, need, statement).is_none(),
            // Built-in servers and those with the node protocol are asked during the run.
            Some(_) | None => true,
        })
    }

    fn refuse_unmet(&self, spec: &NodeSpec, need: SystemNeed, statement: &Statement) -> Option<Diagnostic> {
        // Output stands for the state only if the script itself types the line that prints it.
        let shows_output =
            spec.options.console == ConsoleKind::Terminal && spec.consoles.is_empty() && !self.is_from_file;
        if need == SystemNeed::StateOrOutput && shows_output { None } else { refuse_need(spec, need, statement) }
    }
}

const SAMPLING_TAKES_TIME: &str = "reading the state of servers with sockets takes time";

/// Returns whether a command with this need reads the store or the chain of servers with sockets.
fn samples_state(spec: &NodeSpec, need: SystemNeed) -> bool {
    let has_state = spec.offers(SystemPart::Store) || spec.offers(SystemPart::Chain);
    match need {
        SystemNeed::Part(part) => matches!(part, SystemPart::Store | SystemPart::Chain) && spec.offers(part),
        SystemNeed::StateOrOutput => spec.describes_state() || has_state && spec.options.console == ConsoleKind::Log,
        SystemNeed::StoreAndChain | SystemNeed::State => has_state,
        SystemNeed::Nothing
        | SystemNeed::Operations
        | SystemNeed::Promises
        | SystemNeed::OwnAddresses
        | SystemNeed::ChangingAddresses
        | SystemNeed::NodeProtocol(_)
        | SystemNeed::BuiltInLogs => false,
    }
}

/// Returns the error for a command whose need a program does not meet.
fn refuse_need(spec: &NodeSpec, need: SystemNeed, statement: &Statement) -> Option<Diagnostic> {
    use SystemPart::{Chain, Get, Put, Store};
    // The error names the first of the parts, any of which would do.
    let require_any = |parts: &[SystemPart]| {
        let is_met = parts.iter().any(|part| spec.offers(*part));
        (!is_met).then(|| refuse_part(spec, parts[0], statement))
    };
    let name = statement.typed_name;
    let has_client_console = !spec.client.is_empty() && spec.consoles.contains_key(&Get);
    match need {
        SystemNeed::Nothing => None,
        SystemNeed::Part(part) => require_any(&[part]),
        SystemNeed::StoreAndChain => require_any(&[Store]).or_else(|| require_any(&[Chain])),
        SystemNeed::State | SystemNeed::StateOrOutput => require_any(&[Store, Chain]),
        SystemNeed::Operations => require_any(&[Put, Get]),
        SystemNeed::Promises if spec.agreement.is_none() => {
            let error =
                Diagnostic::new(format!("this `{name}` does not know what the servers promise"), statement.place);
            let help =
                format!("add `agreement consensus` or `agreement eventual` after the command of `run`; {MANUAL}");
            Some(error.label("these servers declare no consistency model").help(help))
        }
        // Reads at the program of a client cannot be sent to each replica.
        SystemNeed::Promises if spec.agreement == Some(Consistency::Eventual) && has_client_console => {
            require_any(&[Store, Chain])
        }
        SystemNeed::Promises => require_any(&[Put, Get, Store, Chain]),
        SystemNeed::OwnAddresses => {
            let error = Diagnostic::new(format!("this `{name}` needs nodes with their own addresses"), statement.place);
            (spec.network == Some(ProgramNetwork::Localhost)).then(|| error.help("use `network=ip` on the `run` line"))
        }
        SystemNeed::ChangingAddresses => {
            let error =
                Diagnostic::new(format!("this `{name}` needs servers that may change their address"), statement.place);
            let help = "if they find each other by name, add `addresses=changing` to the `run` line";
            (!spec.has_changing_addresses).then(|| error.help(help))
        }
        SystemNeed::BuiltInLogs => {
            let error = Diagnostic::new(format!("this `{name}` needs the built-in servers"), statement.place);
            let help = "to find lost writes, put `crash all` and `restart all` before `verify all`";
            Some(error.label("the logs on the disks of other servers cannot be read").help(help))
        }
        SystemNeed::NodeProtocol(reason) => {
            let error =
                Diagnostic::new(format!("this `{name}` needs servers that use the node protocol"), statement.place);
            Some(error.label(format!("servers with sockets {reason}")).help(MANUAL))
        }
    }
}

fn refuse_part(spec: &NodeSpec, part: SystemPart, statement: &Statement) -> Diagnostic {
    let (lack, option) = match part {
        SystemPart::Put => ("write a key", "`read=\"COMMAND\" write=\"COMMAND\"`, `adapter=` or `gateway=`"),
        SystemPart::Get => ("read a key", "`read=\"COMMAND\" write=\"COMMAND\"`, `adapter=` or `gateway=`"),
        SystemPart::Cas => ("compare and set a key", "`cas=\"COMMAND\"`, `adapter=` or `gateway=`"),
        SystemPart::Store => ("show its store", "`store=\"COMMAND\"`, which prints one key with its value per line,"),
        SystemPart::Chain => ("show its chain", "`chain=\"COMMAND\"`, which prints one block per line,"),
        SystemPart::Leader => unreachable!("`check.rs` refuses commands about leaders"),
    };
    let error =
        Diagnostic::new(format!("this `{}` needs a system that can {lack}", statement.typed_name), statement.place);
    if part == SystemPart::Cas && spec.lacks_cas {
        return error.label("its `run` line has `cas=no`").help("remove this line, or that option");
    }
    let help = if spec.options.console == ConsoleKind::Terminal {
        format!("after the `run` line, add a line such as `{}`; {MANUAL}", LineForm::of(part).example)
    } else {
        format!("add {option} to the `run` line; {MANUAL}")
    };
    error.label("no line says how these servers do that").help(help)
}

/// Returns whether the key of an operation would become several words of a typed line.
fn splits_key(template: &str, operation: &Operation) -> bool {
    template.split(' ').any(|word| word == "{key}") && operation.key().to_string().contains(' ')
}

fn is_too_long(words: &[String], operation: &Operation) -> bool {
    words.iter().any(|word| operation.fill_in(word, str::to_owned).len() > MAX_ARGUMENT_BYTES)
}

/// Refuses a key or value that a command or a console could not carry.
fn check_plain_words(operation: &Operation, place: SourceSpan) -> Option<Diagnostic> {
    let words = match operation {
        Operation::Get { key } => vec![key],
        Operation::Put { key, value } => vec![key, value],
        Operation::Cas { key, from, to } => vec![key, from, to],
    };
    let is_plain = |word: String| !word.is_empty() && !word.contains(char::is_control);
    if words.into_iter().map(ToString::to_string).all(is_plain) {
        return None;
    }
    let error = Diagnostic::new("a key or value is empty, or has a control character", place);
    Some(error.label("commands and consoles exchange plain lines").help("choose another text, or use `adapter=`"))
}
