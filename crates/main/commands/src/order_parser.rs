//! Parses and checks the lines that a test orders, as if the script had them in place of its `drive` line.
//!
//! The rest of the script was parsed before the run, and cannot change. So an order is refused if it would make a later
//! line invalid, or take the nodes that such a line starts.

use std::collections::VecDeque;
use std::slice;
use std::sync::Arc;

use splitbrain_protocols::Protocol;
use splitbrain_script::{Diagnostic, DiagnosticReport, LineParser, Phase};
use splitbrain_system::{Settings, quoted};

use crate::check::{ScriptCheck, joined_nodes};
use crate::command::{Command, Statement};
use crate::commands::TABLE;
use crate::commands::stalls::StallThread;

/// Follows a script and the orders of its tests.
pub struct OrderParser {
    context: Context,
    /// The commands of the script that the context has not seen yet.
    rest: VecDeque<Statement>,
}

/// What the lines so far have defined.
#[derive(Clone)]
struct Context {
    parser: LineParser<Arc<dyn Command>>,
    check: ScriptCheck,
}

impl OrderParser {
    /// Returns `None` for a script without `drive`. `chosen` is the protocol of the command line.
    pub fn of_script(statements: &[Statement], chosen: Option<&'static Protocol>) -> Option<Self> {
        statements.iter().find(|statement| statement.action.facts().takes_orders)?;
        let context = Context { parser: LineParser::new(&TABLE), check: ScriptCheck::new(statements, chosen) };
        Some(Self { context, rest: statements.iter().cloned().collect() })
    }

    pub fn skip_to_next_drive(&mut self) {
        while let Some(statement) = self.rest.pop_front() {
            // The script has been checked already.
            let _ = self.context.read(1, &statement.canonical());
            if statement.action.facts().takes_orders {
                break;
            }
        }
    }

    /// Returns the commands of a request, or its first error. `check` finds errors that depend on the state of the run.
    /// Later requests know only the commands that are then [noted](Self::note_executed).
    pub fn parse(
        &self,
        body: &str,
        check: impl Fn(&Statement) -> Option<Diagnostic>,
    ) -> Result<Vec<Statement>, String> {
        let mut context = self.context.clone();
        // Only the definitions of this request matter below.
        context.parser.take_has_defined();
        let mut statements = Vec::new();
        for (number, line) in (1..).zip(body.trim_start_matches('\u{feff}').lines()) {
            let describe = |errors| DiagnosticReport::of_line("the request", number, line, errors).brief();
            let Some(statement) = context.read(number, line).map_err(describe)? else { continue };
            if let Some(error) = check_orderable(&statement).or_else(|| check(&statement)) {
                return Err(describe(vec![error]));
            }
            statements.push(statement);
        }
        if statements.is_empty() {
            return Err("the request has no command; send a script line as its body".to_owned());
        }
        if context.parser.in_block() {
            return Err("`par` has no matching `end`; send the whole block in one request".to_owned());
        }
        if context.parser.take_has_defined() {
            self.check_rest(context)?;
        }
        Ok(statements)
    }

    pub fn note_executed(&mut self, statement: &Statement) {
        // `parse` has checked it.
        let _ = self.context.read(1, &statement.canonical());
    }

    fn check_rest(&self, mut context: Context) -> Result<(), String> {
        for original in &self.rest {
            let text = original.canonical();
            let conflict = match context.read(1, &text) {
                Ok(new) if joined_nodes(new.as_slice()) == joined_nodes(slice::from_ref(original)) => continue,
                Ok(_) => "both start the same nodes; move that line before `drive`".to_owned(),
                Err(errors) => errors[0].message.clone(),
            };
            return Err(format!("the order conflicts with the script's later line `{}`: {conflict}", quoted(&text)));
        }
        Ok(())
    }
}

impl Context {
    fn read(&mut self, number: usize, line: &str) -> Result<Option<Statement>, Vec<Diagnostic>> {
        let Some(statement) = self.parser.parse_order(number, line)? else { return Ok(None) };
        self.check.check_next(&statement)?;
        Ok(Some(statement))
    }
}

/// Refuses a command that only the script itself may have.
fn check_orderable(statement: &Statement) -> Option<Diagnostic> {
    let facts = statement.action.facts();
    let mut settings = Settings::default();
    statement.action.prepare(&mut settings);
    if !settings.crashes_at_calls.is_empty() {
        let error = Diagnostic::new("a test cannot order a crash `at call`", statement.place);
        return Some(error.help("count from now instead, as in `crash s1 after 3 calls`"));
    }
    let help = if facts.takes_orders {
        "use `exec` to run another program"
    } else if facts.fault_mark.is_some() {
        "a search cannot add faults while a test runs; order faults such as `partition` or `crash`"
    } else if statement.action.downcast::<StallThread>().is_some() {
        "put it into the script, before its node starts"
    } else if statement.command.phase == Phase::End {
        "let the test exit instead"
    } else {
        return None;
    };
    Some(Diagnostic::new(format!("a test cannot order `{}`", statement.typed_name), statement.place).help(help))
}
