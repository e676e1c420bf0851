//! The prompt of `master`: runs commands of scripts while they are typed.
//!
//! 1. A line with an error is explained, and not run.
//! 2. Each command is answered in a line or two, or with its whole transcript after `verbose on`.
//! 3. Standard output gets only what commands print, or the transcript. The prompt and the answers go to the terminal.
//! 4. The run ends with `exit`, at the end of the input, at a signal, and at two ^C on an empty line. ^C on any other
//!    line drops that line. ^C on an empty line in a block drops the block, of which nothing has been executed: a block
//!    runs when its end is typed.
//! 5. ^C while a command waits ends that command, and a second ^C the run. The script then has a `wait` for the time
//!    that has passed. After any other command it has a comment that it does not repeat the run.
//! 6. Under consensus, the first joins run together before the next other command, so that each server knows all members.
//! 7. A delay that would change the earlier lines of a script runs and is saved with `lookahead=off`.
//! 8. A command that continues on further lines runs after its last one. ^C on an empty line drops it.

use std::cell::Cell;
use std::io::{self, Write};
use std::ops::ControlFlow;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, Sender};

use splitbrain_commands::{
    Command, CommandProgress, CommandSummary, OutputForm, RequestCheck, RunOptions, Runner, Statement, TABLE,
    Transcript, TranscriptExplanations, Verbosity, check_at_prompt, check_in_block, nearest_command,
    overview_at_prompt, overview_of_topic, reference_at_prompt, reference_of, shows_warnings_twice,
};
use splitbrain_core::base::input_text::typed;
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_core::finding::Finding;
use splitbrain_core::trace::{Observer, Sink};
use splitbrain_orchestrator::{Interruption, Quoted, RunError, SignalEffect};
use splitbrain_script::{Continuation, Diagnostic, DiagnosticReport, LineCompletion, LineParser, Source, UsedKeys};

use crate::colour::{answer_line, has_colours, standard_error, transcript_sink};
use crate::editor::{ConsoleInput, Typing};
use crate::input::{InputLines, OpenedInput};
use crate::prose::fitted;

/// The name of the source in errors and warnings.
const NAME: &str = "prompt";
/// The prompts outside of a block and within one.
const PROMPT: &str = "> ";
const PROMPT_IN_BLOCK: &str = "par> ";
/// The prompt for a line that continues a command.
const PROMPT_IN_COMMAND: &str = "... ";
/// The words that can be typed besides commands.
const BUILTINS: [&str; 2] = ["help", "verbose"];
/// Words that users of other programs may type in place of `verbose on`.
const MEANT_AS_VERBOSE: [&str; 8] = ["-v", "--verbose", "--transcript", "transcript", "trace", "debug", "set", "echo"];

const GREETING: &str = "\
splitbrain: type a command, such as `cluster servers=3 clients=1`.
Type `help` for help or `exit` to quit. Tab completes commands.";

/// Reads commands from the terminal and runs them, until the user leaves. `observers` observe the run. The typed commands
/// are written to `script`, which can repeat the run. `first_lines` run as if they had been typed.
///
/// # Errors
/// The terminal cannot be used.
pub fn prompt(
    options: RunOptions,
    observers: Vec<Box<dyn Observer>>,
    script: Sink,
    first_lines: &[String],
) -> Result<PromptOutcome, SystemError> {
    let typing = Typing::new(PROMPT);
    let OpenedInput { lines, printer: _, terminal } = InputLines::open(&typing, "master")?;
    let interruption = options.interruption.clone();
    let mut session = Session::begin(options, typing, script);
    for observer in observers {
        session.runner.add_observer(observer);
    }
    session.print(GREETING)?;
    let end = first_lines.iter().try_for_each(|line| session.handle_line(line));
    let end = end.and_then(|()| session.read_eval_loop(&TypedLines::begin(lines, &interruption)?));
    terminal.restore();
    let interrupted = matches!(end, Ok(Departure::Interrupted)).then_some(Verdict::Interrupted);
    let result = end.and_then(|departure| session.leave(departure));
    let outcome = session.runner.outcome(&result);
    if let (Err(error), Some(reason)) = (&result, &outcome.stopped) {
        session.err.line(format_args!("error: {reason}"))?;
        session.runner.print_stacks(error);
    }
    Ok(PromptOutcome { findings: outcome.findings().cloned().collect(), stop: outcome.stop.max(interrupted) })
}

/// What the verdict of a run at the prompt follows from.
pub struct PromptOutcome {
    /// The failures, gaps and notes.
    pub findings: Vec<Finding>,
    /// The verdict of the error or the interruption that has ended the run.
    pub stop: Option<Verdict>,
}

/// How the user has left the prompt.
#[derive(Clone, Copy)]
enum Departure {
    Exited,
    Interrupted,
}

/// An event for which the prompt waits.
enum PromptEvent {
    Input(ConsoleInput),
    Signal,
}

/// Lines that are read on a thread of their own, so that a signal is handled while the user has not finished a line.
struct TypedLines {
    typed: Receiver<PromptEvent>,
    /// Tells the thread to read the next line.
    next: Sender<()>,
}

impl TypedLines {
    fn begin(lines: InputLines, interruption: &Interruption) -> Result<Self, SystemError> {
        let (typed, received) = mpsc::channel();
        let (next, is_wanted) = mpsc::channel();
        react_to_signals(interruption, typed.clone());
        lines.going_on_after_interruptions().on_a_thread(move |input| {
            let has_more = !matches!(input, ConsoleInput::End | ConsoleInput::Failed(_));
            // An error on either channel means that the prompt has ended.
            if typed.send(PromptEvent::Input(input)).is_err() || !has_more {
                return ControlFlow::Break(());
            }
            // The next prompt must not appear before the command has run.
            match is_wanted.recv() {
                Ok(()) => ControlFlow::Continue(()),
                Err(_) => ControlFlow::Break(()),
            }
        })?;
        Ok(Self { typed: received, next })
    }
}

/// Ends the prompt at a signal that ends the run.
fn react_to_signals(interruption: &Interruption, typed: Sender<PromptEvent>) {
    // Errors mean that the terminal or the prompt is gone.
    interruption.on_signal(move |effect| match effect {
        // The command does not end while a node hangs, so the user has to know the other way out.
        SignalEffect::EndsCommand => {
            _ = writeln!(standard_error(), "note: interrupting the command; press Ctrl-C again to end the run");
        }
        SignalEffect::EndsRun => _ = typed.send(PromptEvent::Signal),
    });
}

/// A part of the output that is written only while the chosen form is `form`.
struct OutputInForm {
    form: OutputForm,
    chosen: Rc<Cell<OutputForm>>,
    out: Sink,
}

impl Write for OutputInForm {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // Output in the other form is dropped.
        if self.chosen.get() == self.form { self.out.write(bytes) } else { Ok(bytes.len()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        Write::flush(&mut self.out)
    }
}

/// A block without an end. Its commands are executed and its lines are saved when the end is typed, unless the block
/// is dropped.
struct OpenBlock {
    /// The state of the parser before the first line of the block.
    before: LineParser<Arc<dyn Command>>,
    statements: Vec<Statement>,
    /// The lines of the block, as they will be written to the script.
    unsaved_lines: Vec<String>,
}

/// The run of one user at the prompt.
struct Session {
    runner: Runner,
    parser: LineParser<Arc<dyn Command>>,
    block: Option<OpenBlock>,
    continuation: Continuation,
    /// The lines so far of a command that continues.
    unfinished: Vec<String>,
    /// The joins that are in the script, but have not run yet.
    deferred: Vec<Statement>,
    requests: RequestCheck,
    typing: Typing,
    keys: UsedKeys,
    source: Source,
    lines: usize,
    /// The form in which commands are answered.
    form: Rc<Cell<OutputForm>>,
    summary: CommandSummary,
    script: Sink,
    /// The line of the command that runs. It is written to the script afterwards, because Ctrl-C changes it.
    running: Option<String>,
    terminal: Sink,
    err: Sink,
}

impl Drop for Session {
    fn drop(&mut self) {
        // After an error or a panic, the script needs the command that caused it. A write error cannot be reported.
        if let Some(line) = self.running.take() {
            let _ = self.save(line);
        }
    }
}

impl Session {
    fn begin(options: RunOptions, typing: Typing, script: Sink) -> Self {
        // Both forms of output are always produced, so that `verbose` can switch between them in the middle of a run.
        let form = Rc::new(Cell::new(options.form));
        let out = |form_of_part| {
            let part = OutputInForm { form: form_of_part, chosen: form.clone(), out: options.out.clone() };
            Sink::new("standard output", part)
                .on_terminal(options.out.is_terminal())
                .with_colours(options.out.shows_colours())
        };
        let transcript_out = transcript_sink(&out(OutputForm::Transcript));
        let transcript = Transcript::new(transcript_out.clone(), options.snapshots);
        let plain = out(OutputForm::Plain);
        let err = options.err.clone();
        // If the transcript is on the terminal, the messages of its findings follow their codes there.
        let shares_terminal = shows_warnings_twice(&options.out, &err);
        let errors_in = |form_of_part| {
            Sink::new("standard error", OutputInForm { form: form_of_part, chosen: form.clone(), out: err.clone() })
        };
        let warnings = if shares_terminal { errors_in(OutputForm::Plain) } else { err.clone() };
        let explanations = TranscriptExplanations { out: transcript_out, err: errors_in(OutputForm::Transcript) };
        let options =
            RunOptions { form: OutputForm::Plain, out: plain, err: warnings, verbosity: Verbosity::Full, ..options };
        let mut runner = Runner::new(options, NAME);
        runner.expect_verify();
        runner.expect_disk_faults(true);
        let summary = CommandSummary::default();
        runner.add_observer(Box::new(transcript));
        if shares_terminal {
            runner.add_observer(Box::new(explanations));
        }
        runner.add_observer(Box::new(summary.clone()));
        let session = Self {
            runner,
            parser: LineParser::new(&TABLE),
            block: None,
            continuation: Continuation::default(),
            unfinished: Vec::new(),
            deferred: Vec::new(),
            requests: RequestCheck::default(),
            typing,
            keys: UsedKeys::default(),
            source: Source::empty(NAME),
            lines: 0,
            form,
            summary,
            script,
            running: None,
            terminal: Sink::new("the terminal", io::stdout()),
            err,
        };
        session.prepare_next_line();
        session
    }

    /// Runs lines until the user leaves. Returns how the user left, or the error that ended the run.
    fn read_eval_loop(&mut self, lines: &TypedLines) -> Result<Departure, RunError> {
        let mut was_interrupted = false;
        while let Ok(event) = lines.typed.recv() {
            let PromptEvent::Input(input) = event else {
                self.drop_block()?;
                return Err(RunError::Interrupted);
            };
            let follows_interrupt = was_interrupted;
            was_interrupted = matches!(input, ConsoleInput::Interrupted);
            match input {
                ConsoleInput::Line { text: Ok(line), .. } => self.handle_line(&line)?,
                ConsoleInput::Line { text: Err(error), .. } => self.reject_unreadable(&error.to_string())?,
                ConsoleInput::BlockDropped if self.continuation.is_open() => self.drop_unfinished()?,
                ConsoleInput::BlockDropped => self.drop_block()?,
                ConsoleInput::End => break,
                ConsoleInput::Interrupted if follows_interrupt => return Ok(Departure::Interrupted),
                // The Ctrl-C may be meant for a command that has just ended.
                ConsoleInput::Interrupted => {
                    self.err.line("note: the cluster is still running; Ctrl-C again, Ctrl-D or `exit` quits")?;
                }
                ConsoleInput::Failed(error) => return Err(error.into()),
            }
            if self.parser.ended() {
                break;
            }
            self.prepare_next_line();
            // The thread that reads lines may have ended. Then `recv` returns an error, which ends this loop.
            let _ = lines.next.send(());
        }
        Ok(Departure::Exited)
    }

    /// Sets the prompt and the completion for the next line.
    fn prepare_next_line(&self) {
        let in_block = self.parser.in_block();
        if self.continuation.is_open() {
            self.typing.set_prompt(PROMPT_IN_COMMAND, true);
        } else {
            self.typing.set_prompt(if in_block { PROMPT_IN_BLOCK } else { PROMPT }, in_block);
        }
        // Completion runs on the input thread, so it gets copies.
        let parser = self.parser.clone();
        let keys = self.keys.clone();
        self.typing.complete_by(move |line| complete_with(&BUILTINS, line, |line| parser.complete(line, &keys)));
    }

    /// Handles a line: runs its command, adds the command to the open block, or explains its errors.
    fn handle_line(&mut self, line: &str) -> Result<(), RunError> {
        self.source.push_line(line);
        self.lines += 1;
        self.unfinished.push(line.to_owned());
        self.continuation.note_line(line);
        if self.continuation.is_open() {
            return Ok(());
        }
        let line = &std::mem::take(&mut self.unfinished).join("\n");
        if self.handle_builtin(&typed(line))? {
            return Ok(self.save_as_comment(line)?);
        }
        self.handle_command(line)
    }

    /// Handles a line that a script could contain.
    fn handle_command(&mut self, line: &str) -> Result<(), RunError> {
        // A line with an error must not change the parser: it may have begun or ended a block.
        let before = self.parser.clone();
        let first_number = self.lines - line.matches('\n').count();
        let parsed = self.parser.parse_line(first_number, line);
        self.runner.report_all(self.parser.take_warnings().gaps())?;
        let statement = match parsed {
            Ok(Some(statement)) => statement,
            Ok(None) => return Ok(self.save(line)?),
            Err(errors) => {
                self.parser = before;
                return self.reject(line, errors);
            }
        };
        if let Some(error) = self.check(&statement) {
            self.parser = before;
            return self.reject(line, vec![error]);
        }
        // In the saved script, a delay must not change the lines that have run already.
        if let Some(line) = self.runner.line_without_lookahead(&statement) {
            self.parser = before;
            return self.handle_command(&line);
        }
        let operations = statement.and_nested().filter_map(|nested| nested.action.operation());
        self.keys.note(operations.map(|(_, operation)| operation));

        if self.parser.in_block() {
            let block = self.block.get_or_insert_with(|| OpenBlock {
                before,
                statements: Vec::new(),
                unsaved_lines: Vec::new(),
            });
            block.statements.push(statement);
            return Ok(self.save(line)?);
        }
        // Under consensus, the first joins run together, so that each server knows all members.
        if let Some(node) = self.runner.deferred_node(&statement) {
            self.deferred.push(statement);
            self.save(line)?;
            return Ok(self.print(&format!("{node} starts at the next other command; join all servers first"))?);
        }
        self.execute(line, statement)?;
        self.answer()
    }

    /// Returns why a well-formed statement cannot run at this point, if it cannot.
    fn check(&self, statement: &Statement) -> Option<Diagnostic> {
        if let Some(error) = check_at_prompt(statement).or_else(|| self.runner.check(statement)) {
            return Some(error);
        }
        if self.block.is_some()
            && let Some(error) = check_in_block(statement)
        {
            return Some(error);
        }
        self.requests.check(statement)
    }

    /// Runs the command of a line, after deferred joins and the block that it ends, and writes the line to the script.
    fn execute(&mut self, line: &str, statement: Statement) -> Result<(), RunError> {
        let mut statements = std::mem::take(&mut self.deferred);
        statements.extend(self.end_block()?);
        statements.push(statement);
        for statement in &statements {
            self.requests.note(statement);
        }
        self.running = Some(line.to_owned());
        self.runner.prepare(&statements);
        let (last, block) = statements.split_last().expect("added above");
        for statement in block {
            self.runner.run(statement)?;
        }
        let progress = self.runner.run_until_cancelled(last)?;
        self.running = None;
        let saved = match progress {
            CommandProgress::Finished => self.save(line),
            CommandProgress::Cancelled { after } if last.command.name == "wait" => {
                self.save(format_args!("wait {after}  # Ctrl-C interrupted `{}`", last.canonical()))
            }
            CommandProgress::Cancelled { after } => {
                self.save(format_args!("{line}  # interrupted after {after}: this script will not reproduce the run"))
            }
        };
        Ok(saved?)
    }

    /// Closes the open block, if there is one: writes its lines to the script, and returns its commands.
    fn end_block(&mut self) -> Result<Vec<Statement>, SystemError> {
        let Some(OpenBlock { before: _, statements, unsaved_lines }) = self.block.take() else { return Ok(Vec::new()) };
        for line in unsaved_lines {
            self.save(line)?;
        }
        Ok(statements)
    }

    /// Drops a command whose last line is missing, if there is one. Its lines stay in the script as comments.
    fn drop_unfinished(&mut self) -> Result<(), SystemError> {
        if !std::mem::take(&mut self.continuation).is_open() {
            return Ok(());
        }
        let lines = std::mem::take(&mut self.unfinished).join("\n");
        self.save_as_comment(&lines)?;
        self.print("the unfinished command was discarded")
    }

    /// Drops the open block, if there is one, and tells the user. Its lines stay in the script as comments.
    fn drop_block(&mut self) -> Result<(), SystemError> {
        let Some(OpenBlock { before, statements: _, unsaved_lines }) = self.block.take() else { return Ok(()) };
        self.parser = before;
        for line in unsaved_lines {
            if line.starts_with('#') {
                self.save(line)?;
            } else {
                self.save_as_comment(&line)?;
            }
        }
        self.print("the block was discarded; none of its commands were run")
    }

    /// Executes a line that is not a command of scripts, such as `help`. Returns false if it is not such a line.
    fn handle_builtin(&self, line: &str) -> Result<bool, SystemError> {
        if let Some(topic) = help_topic(line) {
            self.help(topic)?;
            return Ok(true);
        }
        match line.split_whitespace().collect::<Vec<_>>().as_slice() {
            ["verbose"] | ["verbose", "on"] => {
                self.form.set(OutputForm::Transcript);
                self.print("each command now prints its full transcript; use `verbose off` to stop")?;
            }
            ["verbose", "off"] => {
                self.form.set(OutputForm::Plain);
                self.print("each command now prints only a short result")?;
            }
            ["verbose", ..] => {
                self.err.line("expected `verbose on` (full transcript) or `verbose off` (short results)")?;
            }
            [word, ..] if MEANT_AS_VERBOSE.contains(word) => {
                self.err.line(format_args!("unknown command `{word}`; use `verbose on` to print the transcript"))?;
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Prints what the last command did, unless the transcript shows it.
    fn answer(&self) -> Result<(), RunError> {
        if self.parser.ended() {
            return Ok(());
        }
        let lines = self.summary.take(self.runner.link_faults());
        if self.form.get() == OutputForm::Plain {
            let has_colours = has_colours(&io::stdout());
            for line in lines {
                let line = if has_colours { answer_line(&line) } else { line };
                self.print(&line)?;
            }
        }
        Ok(())
    }

    /// Explains the errors in a line, which is not executed.
    fn reject(&mut self, line: &str, errors: Vec<Diagnostic>) -> Result<(), RunError> {
        self.save_as_comment(line)?;
        Ok(self.err.line(DiagnosticReport::gather(&self.source, errors).brief())?)
    }

    /// Explains why a line cannot be read. It counts as an empty line, so that line numbers stay right.
    fn reject_unreadable(&mut self, why: &str) -> Result<(), RunError> {
        self.drop_unfinished()?;
        self.source.push_line("");
        self.lines += 1;
        self.save_as_comment("")?;
        Ok(self.err.line(why)?)
    }

    /// Prints a string on the terminal.
    fn print(&self, text: &str) -> Result<(), SystemError> {
        self.terminal.line(fitted(text, &io::stdout()))?;
        self.terminal.flush()
    }

    /// Writes a line to the script, or adds it to the open block.
    fn save(&mut self, line: impl std::fmt::Display) -> Result<(), SystemError> {
        if let Some(block) = &mut self.block {
            block.unsaved_lines.push(line.to_string());
            return Ok(());
        }
        self.script.line(line)?;
        self.script.flush()
    }

    /// Writes a line as a comment if it is not a command of scripts, so that the numbers of later lines stay right.
    fn save_as_comment(&mut self, line: &str) -> Result<(), SystemError> {
        line.split('\n').try_for_each(|line| self.save(format_args!("# {}", Quoted::new(line.as_bytes()))))
    }

    /// Answers `help`, `help all`, `help TOPIC` and `help NAME`. `help commands …` works as on the command line.
    fn help(&self, topic: &str) -> Result<(), SystemError> {
        let command = topic.strip_prefix("commands").map(str::trim);
        let name = command.unwrap_or(topic);
        let text = match name {
            "" => Some(overview_at_prompt()),
            "all" => Some(reference_at_prompt()),
            // `network` is a command and a topic.
            _ if command.is_some() => reference_of(name).or_else(|| overview_of_topic(name)),
            _ => overview_of_topic(name).or_else(|| reference_of(name)),
        };
        if let Some(text) = text {
            return self.print(text.trim_end());
        }
        let suggestion = match nearest_command(name) {
            Some(nearest) => format!("did you mean `{nearest}`? "),
            None => String::new(),
        };
        self.err.line(format_args!("unknown command `{name}`; {suggestion}`help` lists the commands"))
    }

    /// Ends the run. `verdict` says how the user left. An open block and deferred joins still run, unless the user has
    /// interrupted the prompt.
    fn leave(&mut self, departure: Departure) -> Result<(), RunError> {
        match departure {
            Departure::Exited => self.run_pending()?,
            Departure::Interrupted => self.drop_block()?,
        }
        self.runner.end()
    }

    /// Runs an open block and deferred joins, as if the user had typed the missing lines.
    fn run_pending(&mut self) -> Result<(), RunError> {
        if self.continuation.is_open() {
            self.handle_line("")?;
        }
        if self.block.is_some() {
            self.handle_line("end")?;
        }
        if !self.deferred.is_empty() {
            self.handle_line("exit")?;
        }
        Ok(())
    }
}

/// Returns the topic of a line that begins with the word `help`. The topic may be empty.
pub fn help_topic(line: &str) -> Option<&str> {
    let topic = line.trim().strip_prefix("help")?;
    let is_whole_word = topic.is_empty() || topic.starts_with([' ', '\t']);
    if is_whole_word { Some(topic.trim()) } else { None }
}

/// Completes a line in which the words `own` may be typed besides commands. The name of a command may follow `help`.
pub fn complete_with(own: &[&str], line: &str, complete: impl Fn(&str) -> LineCompletion) -> LineCompletion {
    const HELP: &str = "help ";
    if let Some(name) = line.strip_prefix(HELP) {
        let LineCompletion { start, words } = complete(name);
        // Help exists for names of commands only, and these are at the beginning of a line.
        let words = if start == 0 { words } else { Vec::new() };
        return LineCompletion { start: HELP.len(), words };
    }
    let mut completion = complete(line);
    if !line.contains(' ') {
        for &word in own {
            if word.starts_with(line) {
                completion.words.push(word.to_owned());
            }
        }
        completion.words.sort_unstable();
    }
    completion
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn completion_offers_what_the_parser_accepts() {
        let mut parser = LineParser::new(&TABLE);
        let mut keys = UsedKeys::default();
        for (number, line) in (1..).zip(["cluster servers=2 clients=1", "put c1 color blue"]) {
            let statement = parser.parse_line(number, line).unwrap().expect("a command");
            keys.note(statement.action.operation().map(|(_, operation)| operation));
        }
        for (line, start, words) in [
            ("verb", 0, "verbose"),
            ("help par", 5, "par partition"),
            ("put ", 4, "c1"),
            ("put c1 c", 7, "color"),
            ("put c1 color b", 13, ""),
            ("kill s", 5, "s1 s2"),
            ("! ki", 2, "kill killServer"),
            ("async a = pu", 10, "put"),
            ("s1: printD", 4, "printDepth"),
            ("c1: get c", 8, "color"),
            ("c1: get 'c", 8, "'color'"),
            ("nothing ", 0, ""),
        ] {
            let completion = complete_with(&BUILTINS, line, |line| parser.complete(line, &keys));
            assert_eq!((completion.start, completion.words.join(" ").as_str()), (start, words), "{line}");
        }
    }
}
