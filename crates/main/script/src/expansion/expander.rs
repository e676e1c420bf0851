//! Walks through the files of a script, and executes their directives.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use splitbrain_core::base::input_text::first_disguised;
use splitbrain_core::base::limits;

use crate::assignment::Assignment;
use crate::command::Phase;
use crate::diagnostic::{Diagnostic, DiagnosticReport, Diagnostics};
use crate::directives::{MAX_COMBINATIONS, MAX_EXPANDED_LINES, MAX_EXPANSION_DEPTH, REPEAT, meant_directive};
use crate::excerpt::in_backquotes;
use crate::expansion::bindings::{Bindings, Reference};
use crate::expansion::origins::{ExpansionFrame, Origins};
use crate::expansion::parameters::references;
use crate::expansion::template::{ItemKind, Template, TemplateItem, has_directives};
use crate::may::MAY;
use crate::nearest::nearest;
use crate::notation::{Notation, RUN};
use crate::parser::LineParser;
use crate::reference::SourceSpan;
use crate::remarks::{LineRemarks, comment_text};
use crate::source::{FIRST_LINE, Source};
use crate::source_line::{LineOrigin, MappedLine, SourceLine, replaced};
use crate::table::{Statement, Table};

/// The longest file with directives, or included file. Its lines are all kept in memory, as those of YAML are.
const MAX_TEMPLATE_BYTES: usize = limits::YAML_BYTES;

/// The name of an option of `run`, and of the parameter that it sets.
const SERVERS: &str = "servers";

const INCLUDE_HELP: &str = "name a script, by a path relative to the including file";

/// An `include` that reads another file because its script is on standard input.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DivertedInclude {
    /// The line of the `include`.
    pub line: usize,
    /// The file that it reads, relative to the working directory.
    pub read: PathBuf,
    /// The file that it would read if the script were named as an argument. It may not exist.
    pub by_name: PathBuf,
}

/// The errors that end an expansion, because later lines would only have errors that follow from them.
type Expanded<T = ()> = Result<T, Vec<Diagnostic>>;

/// How to read the files. Most of that is what a failed attempt has found out.
#[derive(Clone, Default)]
struct ReadingHints {
    /// The lines in which look-alikes are replaced, by file name and number.
    retyped: BTreeSet<(String, usize)>,
    /// The names for servers, from all files.
    server_names: BTreeSet<String>,
    replaced: Option<ReplacedFile>,
}

/// The text that an included file is about to get. It is read in place of the text on disk.
#[derive(Clone)]
pub(crate) struct ReplacedFile {
    /// The canonical path of the file.
    pub path: PathBuf,
    pub text: String,
}

/// What the parser has found out about a command of the main script.
pub(super) struct ExpandedCommand {
    /// The index of the statement from its first expansion.
    pub first_statement: usize,
    /// The length of its line without the comment, in bytes.
    pub length: usize,
}

/// The state of an expansion, and its result.
pub(super) struct Expander<A: 'static> {
    pub parser: LineParser<A>,
    pub main: Rc<Template>,
    pub statements: Vec<Statement<A>>,
    pub origins: Origins,
    /// All comments and blank lines of the main script.
    pub remarks: LineRemarks,
    /// The commands of the main script, by the index of their item.
    pub commands: BTreeMap<usize, ExpandedCommand>,
    pub matrix: Vec<Vec<Assignment>>,
    pub parameters: Vec<Assignment>,
    pub included: BTreeSet<PathBuf>,
    pub diverted: BTreeSet<DivertedInclude>,
    bindings: Bindings,
    /// The file and line that declare each parameter.
    declarations: BTreeMap<String, (String, usize)>,
    files: BTreeMap<PathBuf, Rc<Template>>,
    /// The canonical paths of the files that are being expanded.
    open_files: Vec<PathBuf>,
    /// The items whose errors were reported, by file name and index.
    reported: BTreeSet<(String, usize)>,
    hints: ReadingHints,
    lines: usize,
    bytes: usize,
}

impl<A> Expander<A> {
    /// Expands a script. If lines with look-alikes of spaces or quotes have errors, tries again without those.
    pub fn run(table: &'static Table<A>, source: &Source) -> Self {
        Self::run_with(table, source, None)
    }

    /// Expands a script as [`run`](Self::run) does, with another text for an included file.
    pub fn run_with(table: &'static Table<A>, source: &Source, replaced: Option<&ReplacedFile>) -> Self {
        let hints = ReadingHints { replaced: replaced.cloned(), ..ReadingHints::default() };
        let mut first = Self::attempt(table, source, hints.clone());
        // The form of a YAML step depends on names, but a file is converted to lines before others define theirs.
        let has_yaml = first.files.values().chain([&first.main]).any(|file| file.is_yaml());
        let servers = &first.parser.known.servers;
        // A line for servers named `may` can pass for an optional command, without an error.
        let may_be_misread = first.parser.diagnostics.count() > 0 || servers.contains_key(MAY);
        if has_yaml && may_be_misread && !servers.is_empty() {
            let server_names = servers.keys().cloned().collect();
            first = Self::attempt(table, source, ReadingHints { server_names, ..hints });
        }
        match first.result() {
            Err(report) if report.lines.values().any(|line| first_disguised(line).is_some()) => {
                let retyped = report.written.into_values().collect();
                let second = Self::attempt(table, source, ReadingHints { retyped, ..first.hints.clone() });
                if second.result().is_ok() { second } else { first }
            }
            Ok(()) | Err(_) => first,
        }
    }

    /// Returns the errors so far.
    pub fn result(&self) -> Result<(), DiagnosticReport> {
        if self.parser.diagnostics.count() == 0 {
            return Ok(());
        }
        let mut errors = self.parser.diagnostics.clone();
        let number = |line| self.origins.written(line).1;
        errors.explain_unknown_ids(|error, (id, wanted)| self.parser.explain_unknown_id(error, id, wanted, number));
        Err(self.origins.report(&self.main, errors))
    }

    fn attempt(table: &'static Table<A>, source: &Source, hints: ReadingHints) -> Self {
        let (main, errors) = read_template(table, source, &hints);
        let frame = ExpansionFrame { file: Rc::clone(&main), include: None, context: "".into(), depth: 0 };
        let mut open_files = Vec::new();
        // A script whose name is no path cannot include itself.
        if !source.is_standard_input
            && let Ok(path) = fs::canonicalize(&source.name)
        {
            open_files.push(path);
        }
        let mut expander = Self {
            parser: LineParser::new(table),
            remarks: main.remarks.clone(),
            main,
            statements: Vec::new(),
            origins: Origins::default(),
            commands: BTreeMap::new(),
            matrix: vec![Vec::new()],
            parameters: Vec::new(),
            included: BTreeSet::new(),
            diverted: BTreeSet::new(),
            bindings: Bindings::default(),
            declarations: BTreeMap::new(),
            files: BTreeMap::new(),
            open_files,
            reported: BTreeSet::new(),
            hints,
            lines: 0,
            bytes: 0,
        };
        expander.parser.known.has_parameters = true;
        let result = expander
            .include_system(&frame)
            .and_then(|()| expander.expand_file(&frame, errors))
            .and_then(|()| expander.check_parameters(&frame));
        if let Err(errors) = result {
            for error in errors {
                expander.parser.diagnostics.add(|| error);
            }
        }
        expander.remarks.sort_by_key(|(line, _)| *line);
        expander
    }

    /// Expands a file, unless reading it has found `errors`.
    fn expand_file(&mut self, frame: &ExpansionFrame, mut errors: Vec<Diagnostic>) -> Expanded {
        if errors.is_empty() {
            return self.expand(frame, frame.file.all());
        }
        for error in &mut errors {
            error.place = self.origins.add(frame, error.place);
            if let Some((also, _)) = &mut error.also {
                *also = self.origins.add(frame, *also);
            }
        }
        Err(errors)
    }

    fn expand(&mut self, frame: &ExpansionFrame, mut items: Range<usize>) -> Expanded {
        while let Some(index) = items.next()
            && !self.parser.ended()
        {
            let item = &frame.file.lines[index];
            let place = self.origins.add(frame, item.place());
            self.check_limits(frame, item, place)?;
            match &item.kind {
                ItemKind::Command => self.command(frame, index)?,
                ItemKind::Param { name, values } => self.declare(frame, name, values, place)?,
                ItemKind::Include { path } => self.include(frame, path, place)?,
                ItemKind::Repeat { times, counter, end } => {
                    self.repeat(frame, times, counter.as_deref(), index + 1..*end, place)?;
                    items.start = end + 1;
                }
                ItemKind::RepeatEnd | ItemKind::Invalid => unreachable!("only files without errors are expanded"),
            }
        }
        Ok(())
    }

    fn check_limits(&mut self, frame: &ExpansionFrame, item: &TemplateItem, place: SourceSpan) -> Expanded {
        self.lines += 1;
        self.bytes += item.line.text.len() + std::mem::take(&mut self.bindings.inserted_bytes);
        if self.lines > MAX_EXPANDED_LINES || self.bytes > limits::SCRIPT_BYTES {
            let message =
                format!("the script expands to more than {MAX_EXPANDED_LINES} lines or {} bytes", limits::SCRIPT_BYTES);
            return refuse(message, place, "repeat less often; for many operations, use `workload`");
        }
        if frame.depth > MAX_EXPANSION_DEPTH {
            let help = format!("the maximum depth is {MAX_EXPANSION_DEPTH}");
            return refuse("`repeat` and `include` are nested too deeply", place, help);
        }
        Ok(())
    }

    fn command(&mut self, frame: &ExpansionFrame, index: usize) -> Expanded {
        let item = &frame.file.lines[index];
        let mut line = item.line.clone();
        line.change_places(|place| self.origins.add(frame, place));
        let mut references = Vec::new();
        if self.parser.known.has_parameters {
            line = line.with_replacements(|text, place| self.bindings.replacements(text, place, &mut references));
        }
        let earlier_errors = self.parser.diagnostics.count();
        let statement = self.parse(&line, frame, index);
        // YAML has removed its own comments.
        let comment = match self.parser.comment {
            Some(at) if !frame.file.is_yaml() => Some(line.place(at..at)),
            _ => None,
        };
        if let Some(comment) = comment {
            references.retain(|it| (it.place.line, it.place.start) < (comment.line, comment.start));
        }
        let comment = comment.map(|place| {
            let (_, line) = self.origins.written(place.line);
            item.line.byte_at(SourceSpan { line, ..place })
        });
        if let Err(errors) = self.note_references(references) {
            // What the parser has found in this line follows from the missing value.
            self.parser.diagnostics.keep_first(earlier_errors);
            return Err(errors);
        }
        let Some(mut statement) = statement else { return Ok(()) };
        let parsed = Arc::get_mut(&mut statement.parsed).expect("expanded lines share nothing");
        parsed.template = self.template_of(&item.line, comment);
        let name = statement.command.name;
        if matches!(statement.command.phase, Phase::Block | Phase::BlockEnd) && item.name() != name {
            return refuse(
                format!("`{name}` cannot come from a parameter"),
                statement.place,
                format!("write `{name}`"),
            );
        }
        if statement.command.phase == Phase::End && frame.depth > 0 {
            let help = "remove it; it would skip the rest of the main script, with its checks";
            return refuse(format!("`{name}` cannot be repeated or included"), statement.place, help);
        }
        if frame.include.is_none() && !self.commands.contains_key(&index) {
            let text = &item.line.text;
            if let Some(at) = comment {
                self.remarks.push((item.place().line, Some(comment_text(&text[at..]).into())));
            }
            let length = comment.unwrap_or(text.len());
            self.commands.insert(index, ExpandedCommand { first_statement: self.statements.len(), length });
        }
        self.statements.push(statement);
        Ok(())
    }

    /// Returns a line with the values of only its counters, if it uses a parameter.
    fn template_of(&self, line: &MappedLine, comment: Option<usize>) -> Option<Box<str>> {
        let text = line.with_quoted_data();
        let text = text.get(..comment.unwrap_or(text.len()))?.trim();
        let (parameters, others): (Vec<_>, Vec<_>) =
            references(text).partition(|(_, name)| self.declarations.contains_key(*name));
        let counters =
            others.into_iter().filter_map(|(range, name)| Some((range, self.bindings.values.get(name)?.clone())));
        (!parameters.is_empty()).then(|| replaced(text, &counters.collect()).into())
    }

    /// Takes the parameters of a directive off the list. Another value would not change the lines that it has produced.
    fn freeze_parameters_in(&mut self, text: &str) {
        for (_, name) in references(text) {
            if let Some(index) = self.parameters.iter().position(|parameter| parameter.name == name) {
                let frozen = self.parameters.remove(index);
                self.freeze_parameters_in(&frozen.value);
            }
        }
    }

    /// Parses an expanded line. If its item had errors in an earlier round, it only defines its names.
    fn parse(&mut self, line: &MappedLine, frame: &ExpansionFrame, index: usize) -> Option<Statement<A>> {
        let origin = if frame.file.is_yaml() { LineOrigin::Mapped(line) } else { LineOrigin::Expanded(line) };
        let line = SourceLine::new(line.place(0..0).line, &line.text, origin);
        let item = (frame.file.source.name.clone(), index);
        self.parser.comment = None;
        if self.reported.contains(&item) {
            return self.parser.read_line_quietly(line);
        }
        let before = self.parser.diagnostics.count();
        let statement = self.parser.read_line(line);
        if self.parser.diagnostics.count() > before {
            self.reported.insert(item);
        }
        statement
    }

    /// Returns the argument of a directive with the values of its names.
    fn substitute(&mut self, text: &str, place: SourceSpan) -> Expanded<String> {
        let mut references = Vec::new();
        let replacements = self.bindings.replacements(text, place, &mut references);
        self.note_references(references)?;
        Ok(replaced(text, &replacements))
    }

    fn note_references(&mut self, references: Vec<Reference>) -> Expanded {
        for reference in references {
            self.bindings.note(reference, &self.parser.known).map_err(|error| vec![*error])?;
        }
        Ok(())
    }

    fn declare(&mut self, frame: &ExpansionFrame, name: &str, values: &[String], place: SourceSpan) -> Expanded {
        let is_included = frame.include.is_some();
        if is_included && values.len() > 1 {
            return refuse("an included file cannot list several values", place, "list them in the main script");
        }
        // A file that is included again computes its default again, which may depend on a counter.
        let here = self.origins.written(place.line);
        let earlier = self.declarations.get(name);
        let is_included_again = is_included && earlier == Some(&here);
        if self.bindings.values.contains_key(name) && !is_included_again {
            let (this_file, _) = &here;
            // A system file comes first, and knows best what its servers need.
            let is_system = |file: &str| self.main.source.system.as_deref() == Some(Path::new(file));
            if values.len() == 1 && !is_system(this_file) && earlier.is_some_and(|(file, _)| is_system(file)) {
                return Ok(());
            }
            if is_included && earlier.is_none_or(|(file, _)| file != this_file) {
                return self.check_override(name, &values[0], place);
            }
            let help = "declare it once, before any `include` that gives it a default";
            return refuse(format!("`{name}` is already declared"), place, help);
        }
        if values.len() > 1 {
            self.extend_matrix(name, values, place)?;
        }
        if self.declarations.insert(name.to_owned(), here).is_none() {
            let assigned = self.main.source.assignments.iter().find(|assignment| assignment.name == name);
            let value = assigned.map_or(&values[0], |assignment| &assignment.value).clone();
            self.parameters.push(Assignment { name: name.to_owned(), value });
        }
        let value = self.value_of(name, &values[0], place)?;
        self.bindings.values.insert(name.to_owned(), value);
        Ok(())
    }

    /// Returns the value from `--set`, or else the default.
    fn value_of(&mut self, name: &str, default: &str, place: SourceSpan) -> Expanded<String> {
        let default = self.substitute(default, place)?;
        let assigned = self.main.source.assignments.iter().find(|assignment| assignment.name == name);
        match assigned {
            Some(assignment) => Ok(assignment.value.clone()),
            None => Ok(default),
        }
    }

    /// Lets only an including file override a default. Any other file may have the same name by accident.
    fn check_override(&mut self, name: &str, default: &str, place: SourceSpan) -> Expanded {
        let Some((file, line)) = self.declarations.get(name).cloned() else { return Ok(()) };
        let is_including =
            file == self.main.source.name || fs::canonicalize(&file).is_ok_and(|path| self.open_files.contains(&path));
        if is_including || self.value_of(name, default, place)? == self.bindings.values[name] {
            return Ok(());
        }
        let help = "rename one of them, or choose the value with `param` before both are included";
        refuse(format!("`{name}` has another default at {file}:{line}"), place, help)
    }

    fn extend_matrix(&mut self, name: &str, values: &[String], place: SourceSpan) -> Expanded {
        if self.matrix.len() * values.len() > MAX_COMBINATIONS {
            let message = format!("the parameters have more than {MAX_COMBINATIONS} combinations");
            return refuse(message, place, "list fewer values");
        }
        let distinct: BTreeSet<_> = values.iter().map(|value| value.to_lowercase()).collect();
        if distinct.len() < values.len() {
            let help = "values become directory names, so each must be unique, ignoring letter case";
            return refuse(format!("`{name}` lists a value twice"), place, help);
        }
        if values.iter().any(|value| value.contains('$')) {
            return refuse("a list of values cannot contain `$`", place, "write the values out");
        }
        for combination in std::mem::take(&mut self.matrix) {
            for value in values {
                let assignment = Assignment { name: name.to_owned(), value: value.clone() };
                self.matrix.push([combination.as_slice(), &[assignment]].concat());
            }
        }
        Ok(())
    }

    fn repeat(
        &mut self,
        frame: &ExpansionFrame,
        times: &str,
        counter: Option<&str>,
        body: Range<usize>,
        place: SourceSpan,
    ) -> Expanded {
        self.freeze_parameters_in(times);
        let text = self.substitute(times, place)?;
        let Some(times) = text.parse().ok().filter(|times| (1..MAX_EXPANDED_LINES).contains(times)) else {
            let message = format!("{} is not a count from 1 to {}", in_backquotes(&text), MAX_EXPANDED_LINES - 1);
            return refuse(message, place, meant_directive(REPEAT, "", frame.file.is_yaml()).unwrap_or_default());
        };
        if let Some(name) = counter
            && self.bindings.values.contains_key(name)
        {
            return refuse(format!("`{name}` is already declared"), place, "give the counter another name");
        }
        for round in 1..=times {
            if let Some(name) = counter {
                self.bindings.values.insert(name.to_owned(), round.to_string());
            }
            self.expand(&frame.inside(&format!("round {round} of {times}")), body.clone())?;
        }
        if let Some(name) = counter {
            self.bindings.values.remove(name);
            self.bindings.used.remove(name);
            self.bindings.ended.insert(name.to_owned());
        }
        Ok(())
    }

    fn include(&mut self, frame: &ExpansionFrame, path: &str, place: SourceSpan) -> Expanded {
        let (name, line) = self.origins.written(place.line);
        self.freeze_parameters_in(path);
        let written = PathBuf::from(self.substitute(path, place)?);
        let by_name = Path::new(&name).parent().unwrap_or(Path::new("")).join(&written);
        let is_standard_input = frame.file.source.is_standard_input;
        let path = if is_standard_input { written } else { by_name.clone() };
        let help = if is_standard_input { help_on_standard_input(&name, &by_name) } else { INCLUDE_HELP.to_owned() };
        let unreadable = |error: io::Error| {
            let error = Diagnostic::new(format!("cannot include {}: {error}", path.display()), place);
            vec![error.help(help.clone())]
        };
        let canonical = fs::canonicalize(&path).map_err(unreadable)?;
        if self.open_files.contains(&canonical) {
            return refuse(format!("{} includes itself", path.display()), place, "to repeat commands, use `repeat`");
        }
        if is_standard_input && fs::canonicalize(&by_name).ok().as_ref() != Some(&canonical) {
            self.diverted.insert(DivertedInclude { line, read: path.clone(), by_name });
        }
        self.included.insert(canonical.clone());
        let (file, errors) = self.load(&path, &canonical).map_err(unreadable)?;
        self.files.insert(path, Rc::clone(&file));
        let include = Some(self.origins.in_main_script(place));
        let inner = ExpansionFrame { file, include, ..frame.inside(&format!("included at {name}:{line}")) };
        self.open_files.push(canonical);
        self.expand_file(&inner, errors)?;
        self.open_files.pop();
        Ok(())
    }

    /// Expands the file of `--system`, if there is one, as if the first line included it.
    fn include_system(&mut self, frame: &ExpansionFrame) -> Expanded {
        let Some(path) = &frame.file.source.system else { return Ok(()) };
        let place = self.origins.add(frame, FIRST_LINE);
        let unreadable = |error| vec![Diagnostic::new(format!("--system {}: {error}", path.display()), place)];
        let canonical = fs::canonicalize(path).map_err(unreadable)?;
        let (file, errors) = self.load(path, &canonical).map_err(unreadable)?;
        self.files.insert(path.clone(), Rc::clone(&file));
        let inner = ExpansionFrame { file, include: Some(FIRST_LINE), ..frame.inside("in the system file") };
        self.open_files.push(canonical);
        self.expand_file(&inner, errors)?;
        self.open_files.pop();
        if self.parser.diagnostics.count() == 0 {
            let first_line = self.origins.add(&inner, FIRST_LINE);
            self.check_system(path, first_line)?;
            self.declare_cluster_size(&inner)?;
        }
        for statement in &mut self.statements {
            Arc::get_mut(&mut statement.parsed).expect("expanded lines share nothing").is_of_system = true;
        }
        // A `$` must mean in the script what it means without a system file.
        let source = &frame.file.source;
        self.parser.known.has_parameters = has_directives(self.parser.table, source);
        Ok(())
    }

    /// Makes the option `servers` of a system's `run` line the value of the parameter of that name.
    fn declare_cluster_size(&mut self, system: &ExpansionFrame) -> Expanded {
        let Some(run) = self.statements.iter().rfind(|statement| statement.command.name == RUN) else { return Ok(()) };
        match run.option(SERVERS) {
            Some(size) if !self.declarations.contains_key(SERVERS) => {
                self.declare(system, SERVERS, &[size.to_owned()], run.place)
            }
            _ => Ok(()),
        }
    }

    /// Refuses a system file that does more than describe a system, or less.
    fn check_system(&self, path: &Path, place: SourceSpan) -> Expanded {
        let is_allowed = |it: &&Statement<A>| it.command.describes_system || it.command.phase == Phase::Setting;
        if let Some(other) = self.statements.iter().find(|statement| !is_allowed(statement)) {
            if other.command.name == "type" {
                let help = "to type a line at each new program, write `console start \"LINE\"`";
                return refuse("a system file cannot type lines".to_owned(), other.place, help);
            }
            let message = format!("`{}` is not allowed in a system file", other.typed_name);
            let help = "a system file has `run`, `role`, `console`, `driver`, declarations of actions, and settings such as \
                 `date`; move this line to the script";
            return refuse(message, other.place, help);
        }
        if !self.statements.iter().any(|statement| statement.command.name == RUN) {
            let message = format!("the system file {} has no `run` line", path.display());
            let help = "add `run \"COMMAND\"` to the system file, or uncomment an example there; see `master help manual system-files`";
            return refuse(message, place, help);
        }
        Ok(())
    }

    /// Returns an included file. Only the first call for a path reads it, and returns its errors.
    fn load(&mut self, path: &Path, canonical: &Path) -> io::Result<(Rc<Template>, Vec<Diagnostic>)> {
        if let Some(file) = self.files.get(path) {
            return Ok((Rc::clone(file), Vec::new()));
        }
        let mut source = Source::from_file(path)?;
        if let Some(file) = &self.hints.replaced
            && file.path == canonical
        {
            source.notation = Notation::of_file(&source.name, &file.text);
            source.text.clone_from(&file.text);
        }
        self.bytes += source.text.len();
        Ok(read_template(self.parser.table, &source, &self.hints))
    }

    /// Refuses values that change nothing, since the run would not test what its user believes.
    fn check_parameters(&mut self, frame: &ExpansionFrame) -> Expanded {
        if let Some(error) = self.bindings.use_out_of_scope() {
            return Err(vec![error]);
        }
        for item in &frame.file.lines {
            if let ItemKind::Param { name, .. } = &item.kind
                && !self.bindings.used.contains(name)
            {
                let place = self.origins.add(frame, item.place());
                let help = format!("write `${name}` for its value");
                return refuse(format!("the parameter `{name}` is never used"), place, help);
            }
        }
        let place = self.origins.add(frame, FIRST_LINE);
        let mut seen = BTreeSet::new();
        for Assignment { name, .. } in &frame.file.source.assignments {
            if !self.bindings.used.contains(name) {
                let error = Diagnostic::new(format!("--set {name}: the script uses no such parameter"), place)
                    .help(format!("declare it with `param`, and write `${name}` for its value"));
                return Err(vec![error.did_you_mean(nearest(name, self.bindings.used.iter().map(String::as_str)))]);
            }
            if !seen.insert(name) {
                return refuse(format!("--set {name} is given twice"), place, "a run has one value for a parameter");
            }
        }
        Ok(())
    }
}

/// Returns the help for a file that the script `name` on standard input cannot include.
fn help_on_standard_input(name: &str, by_name: &Path) -> String {
    let rule = "a script on standard input includes files relative to the working directory";
    if by_name.is_file() {
        format!("{rule}; to include {}, name {name} as an argument, without `<`", by_name.display())
    } else {
        rule.to_owned()
    }
}

fn refuse(message: impl Into<String>, place: SourceSpan, help: impl Into<String>) -> Expanded {
    Err(vec![Diagnostic::new(message, place).help(help)])
}

fn read_template<A>(table: &Table<A>, source: &Source, hints: &ReadingHints) -> (Rc<Template>, Vec<Diagnostic>) {
    let mut errors = Diagnostics::default();
    let source = if source.text.len() > MAX_TEMPLATE_BYTES {
        let message = format!("with `param`, `repeat` or `include`, a file is limited to {MAX_TEMPLATE_BYTES} bytes");
        errors.add(|| Diagnostic::new(message, FIRST_LINE));
        Source::empty(&source.name)
    } else {
        let typed = source.without_look_alikes(|line| hints.retyped.contains(&(source.name.clone(), line)));
        match typed {
            Some((typed, _)) => typed,
            None => source.clone(),
        }
    };
    let template = Template::read(table, source, &hints.server_names, &mut errors);
    (Rc::new(template), errors.into_kept())
}
