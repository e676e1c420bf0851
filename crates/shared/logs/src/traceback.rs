//! Finds the first exception in the log of a program, and the line of the source at which it was raised.
//!
//! Reads the default reports of Python, JavaScript, Java, Go, Rust and Ruby. A line that only mentions an error is not
//! an exception. Lines are not parsed if a logger has put a prefix before each of them.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::Path;

use splitbrain_core::base::text::{beginning, is_digits};

/// The most bytes at the beginning of a file that are searched.
const SEARCHED_BYTES: u64 = 8 << 20;
/// The most lines of one report that are read.
const MAX_REPORT_LINES: usize = 200;
/// The most lines of a message between the name of an exception and its first frame, in JavaScript and Java.
const MAX_MESSAGE_LINES: usize = 12;
/// The most characters of an exception's name and message that are kept.
const MAX_CHARACTERS: usize = 200;
/// Parts of the paths of standard libraries and installed packages.
const LIBRARY_DIRECTORIES: [&str; 9] = [
    "/lib/python",
    "/lib64/python",
    "/lib/pypy",
    "/node_modules/",
    "/lib/ruby/",
    "/src/runtime/",
    "/pkg/mod/",
    "/rustc/",
    "/.cargo/registry/",
];
/// Prefixes of the names that runtimes give to their own code.
const LIBRARY_PREFIXES: [&str; 5] = ["<", "node:", "internal/", "ext:", "library/"];
/// Prefixes of the classes of standard libraries on the JVM.
const JVM_PACKAGES: [&str; 8] = ["java.", "javax.", "jdk.", "sun.", "com.sun.", "kotlin.", "scala.", "clojure."];

/// Returns the [first exception](exception_in) in the beginning of a file, if the file can be read.
#[must_use]
pub fn exception_in_file(log: &Path) -> Option<String> {
    exception_in_file_after(log, 0)
}

/// Like [`exception_in_file`], but skips the first `skipped` bytes.
#[must_use]
pub fn exception_in_file_after(log: &Path, skipped: u64) -> Option<String> {
    let mut file = File::open(log).ok()?;
    file.seek(SeekFrom::Start(skipped)).ok()?;
    let mut bytes = Vec::new();
    file.take(SEARCHED_BYTES).read_to_end(&mut bytes).ok()?;
    exception_in(&String::from_utf8_lossy(&bytes))
}

/// Returns the first exception in `log`, as in `KeyError: 'offsets' (kafka.py:19)`.
///
/// The location is the innermost frame outside of libraries. It is left out if there is no such frame.
pub fn exception_in(log: &str) -> Option<String> {
    let lines: Vec<&str> = log.lines().map(without_margin).collect();
    let exception = (0..lines.len()).find_map(|start| exception_at(&lines, start))?;
    let message = beginning(&exception.summary, MAX_CHARACTERS);
    match exception.location {
        Some(location) => Some(format!("{message} ({location})")),
        None => Some(message),
    }
}

/// Tries the parser of each language on the report that may begin in the line `start`.
fn exception_at(lines: &[&str], start: usize) -> Option<Exception> {
    let end = lines.len().min(start + MAX_REPORT_LINES);
    let report = &lines[start..end];
    python(report)
        .or_else(|| go(report))
        .or_else(|| rust(report))
        .or_else(|| ruby(report))
        .or_else(|| java_or_javascript(&lines[..start], report))
}

/// Returns the innermost frame outside of libraries in a dump of stacks, as in `loop.py:12 in handle`.
///
/// Parses Python's dump of the current thread at a fatal error, and Go's dump of its goroutines.
pub fn running_frame_in(dump: &str) -> Option<String> {
    let lines: Vec<&str> = dump.lines().collect();
    if let Some(start) = lines.iter().position(|line| line.starts_with("Current thread ")) {
        let mut frames = lines[start + 1..].iter().take_while(|line| is_indented(line));
        return frames.find_map(|line| {
            let location = python_location(line)?;
            let (_, function) = line.rsplit_once(" in ")?;
            Some(format!("{location} in {function}"))
        });
    }
    let is_running = |line: &&str| line.starts_with("goroutine ") && line.contains("[running");
    let start = lines.iter().position(is_running)?;
    let length = lines[start..].iter().take_while(|line| !line.is_empty()).count();
    let (location, function) = go_frame(&lines[start..start + length])?;
    // The compiler gives the jump of a loop without statements line 1.
    Some(format!("{} in {function}", location.strip_suffix(":1").unwrap_or(&location)))
}

struct Exception {
    /// The name and the first line of the message.
    summary: String,
    /// The file without its directory, and the line.
    location: Option<String>,
}

/// Removes the bar that Python draws before the lines of an exception group.
fn without_margin(line: &str) -> &str {
    if is_indented(line) { line.trim_start().strip_prefix("| ").unwrap_or(line) } else { line }
}

pub(crate) fn is_indented(line: &str) -> bool {
    line.starts_with([' ', '\t'])
}

/// Formats a location, unless it is in a library or `line` is not a number.
fn user_location(path: &str, line: &str) -> Option<String> {
    let is_library = LIBRARY_DIRECTORIES.iter().any(|directory| path.contains(directory))
        || LIBRARY_PREFIXES.iter().any(|prefix| path.starts_with(prefix));
    if is_library || !is_digits(line) {
        return None;
    }
    let file = path.rsplit('/').next()?;
    Some(format!("{file}:{line}"))
}

/// Reads `PATH:LINE` or `PATH:LINE:COLUMN`.
fn parse_location(text: &str) -> Option<String> {
    let (rest, last) = text.rsplit_once(':')?;
    match rest.rsplit_once(':') {
        Some((path, line)) if is_digits(line) => user_location(path, line),
        _ => user_location(rest, last),
    }
}

/// Returns the name of the exception if `line` has the form `Name` or `package.Name: message`.
fn exception_name(line: &str) -> Option<&str> {
    let name = line.split(':').next()?;
    let is_identifier = name.chars().all(|c| c.is_alphanumeric() || "_.$<>".contains(c));
    let looks_like_class = name.contains('.') || name.starts_with(char::is_uppercase);
    if is_identifier && looks_like_class { Some(name) } else { None }
}

/// Returns whether a word follows the convention for names of exceptions, as `SyntaxError` does.
pub(crate) fn is_exception_class(word: &str) -> bool {
    word.ends_with("Error") || word.ends_with("Exception")
}

/// Parses a traceback: a header, indented frames with the innermost last, and then `Name: message`.
fn python(report: &[&str]) -> Option<Exception> {
    let has_header = report[0].ends_with("Traceback (most recent call last):");
    if !has_header && !report[0].starts_with("  File \"") {
        return None;
    }
    let end = 1 + report[1..].iter().position(|line| !is_indented(line) && !line.is_empty())?;
    let name = exception_name(report[end])?;
    // Only syntax errors come without a header.
    if !has_header && !name.ends_with("Error") {
        return None;
    }
    // The members of a group follow it, and explain more.
    if name.ends_with("ExceptionGroup") {
        return None;
    }
    let location = report[..end].iter().rev().find_map(|line| python_location(line));
    Some(Exception { summary: report[end].trim_end().to_owned(), location })
}

/// Parses `File "PATH", line N`.
fn python_location(frame: &str) -> Option<String> {
    let (path, rest) = frame.trim_start().strip_prefix("File \"")?.split_once("\", line ")?;
    user_location(path, rest.split([',', ' ']).next()?)
}

/// Parses `panic: MESSAGE` or `fatal error: MESSAGE`, if the stack of a goroutine follows.
fn go(report: &[&str]) -> Option<Exception> {
    if !report[0].starts_with("panic: ") && !report[0].starts_with("fatal error: ") {
        return None;
    }
    let stack_start = report.iter().position(|line| line.starts_with("goroutine "))?;
    let location = go_frame(&report[stack_start..]).map(|(location, _function)| location);
    Some(Exception { summary: report[0].to_owned(), location })
}

/// Returns the location and the function of the first frame outside of libraries. A frame has two lines.
fn go_frame<'a>(stack: &[&'a str]) -> Option<(String, &'a str)> {
    stack.windows(2).find_map(|frame| {
        let (function, _arguments) = frame[0].rsplit_once('(')?;
        // The offset of the instruction and the frame pointer are both optional.
        let path = frame[1].strip_prefix('\t')?.split(" +0x").next()?.split(" fp=").next()?;
        // Go may be installed anywhere, but its own packages are always in `src`, under their import paths.
        let package = function.split('.').next()?;
        let is_standard = package != "main" && path.contains(&format!("/src/{package}/"));
        if is_standard { None } else { Some((parse_location(path)?, function)) }
    })
}

/// Parses `thread 'NAME' panicked at PATH:LINE:COLUMN:`, with the message in the next line.
fn rust(report: &[&str]) -> Option<Exception> {
    let (_thread, rest) = report[0].strip_prefix("thread '")?.split_once(" panicked at ")?;
    // Before Rust 1.73 the message came first, in quotes.
    let (message, path) = match rest.strip_prefix('\'').and_then(|rest| rest.rsplit_once("', ")) {
        Some(both) => both,
        None => (report.get(1).copied().unwrap_or_default(), rest.trim_end_matches(':')),
    };
    // If a library has panicked, only the backtrace shows the user's code.
    let in_backtrace = || report.iter().find_map(|line| parse_location(frame_after_at(line)?));
    Some(Exception { summary: format!("panic: {message}"), location: parse_location(path).or_else(in_backtrace) })
}

/// Parses `PATH:LINE:in 'METHOD': MESSAGE (Name)`, and the `from` lines after it.
fn ruby(report: &[&str]) -> Option<Exception> {
    if is_indented(report[0]) {
        return None;
    }
    let (path, rest) = report[0].split_once(":in ")?;
    let (_method, rest) = rest.split_once("': ")?;
    let (message, name) = rest.strip_suffix(')')?.rsplit_once(" (")?;
    // Other text in parentheses means that the line is not an exception.
    exception_name(name)?;
    let callers = report[1..].iter().filter_map(|line| {
        let (path, _method) = line.strip_prefix("\tfrom ")?.split_once(":in ")?;
        Some(path)
    });
    let location = std::iter::once(path).chain(callers).find_map(parse_location);
    Some(Exception { summary: format!("{name}: {message}"), location })
}

/// Reads a report whose first frame is the first line of `frames`. The exception is among the last lines of `before`.
fn java_or_javascript(before: &[&str], frames: &[&str]) -> Option<Exception> {
    frame_after_at(frames[0])?;
    // The lines above the frames, nearest first, up to the stack of an earlier exception.
    let heading =
        before.iter().copied().rev().take(MAX_MESSAGE_LINES).take_while(|line| frame_after_at(line).is_none());
    let summary = heading.clone().find_map(exception_summary)?;
    let mut location = frames.iter().map_while(|line| frame_after_at(line)).find_map(frame_location);
    if location.is_none() {
        // Node.js prints the location of a syntax error above it, and only its own frames below.
        let mut paths = heading.filter(|line| line.starts_with('/') || line.starts_with("file:"));
        location = paths.find_map(parse_location);
    }
    Some(Exception { summary, location })
}

fn frame_after_at(line: &str) -> Option<&str> {
    if is_indented(line) { line.trim_start().strip_prefix("at ") } else { None }
}

/// Returns `line` from the name of an exception on, without the package of that name.
fn exception_summary(mut line: &str) -> Option<String> {
    if let Some(rest) = line.strip_prefix("Exception in thread \"")
        && let Some((_thread, exception)) = rest.split_once("\" ")
    {
        line = exception;
    }
    let is_name = |word: &&str| is_exception_class(word.trim_end_matches(':'));
    let Some(name) = line.split(' ').find(is_name) else {
        // Bun prints a plain `Error` as `error`. A class of the JVM can have any name, but has a package.
        if line.starts_with("error: ") || exception_name(line)?.contains('.') {
            return Some(line.to_owned());
        }
        return None;
    };
    let package_length = name.rfind('.').map_or(0, |dot| dot + 1);
    let start = line.find(name)? + package_length;
    Some(line[start..].trim_end().to_owned())
}

/// Reads `function (LOCATION)`, `Class.method(LOCATION)` or `LOCATION`.
fn frame_location(frame: &str) -> Option<String> {
    let frame = frame.trim_end_matches(" {");
    let Some((function, location)) = frame.strip_suffix(')').and_then(|frame| frame.rsplit_once('(')) else {
        return parse_location(frame.trim_start_matches("async "));
    };
    if JVM_PACKAGES.iter().any(|package| function.starts_with(package)) { None } else { parse_location(location) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPORTS: [(&str, &str); 15] = [
        (
            "ready\nException in thread Thread-1 (handle):\nTraceback (most recent call last):\n  File \"/usr/lib/python3.11/threading.py\", line 982, in run\n    self._target()\n  File \"/lab/kafka.py\", line 19, in handle\n    body[\"offsets\"]\n    ~~~~^^^^^^^^^^^\nKeyError: 'offsets'\nTraceback (most recent call last):\n  File \"b.py\", line 1, in f\nValueError",
            "KeyError: 'offsets' (kafka.py:19)",
        ),
        (
            "Traceback (most recent call last):\n  File \"s.py\", line 3, in <module>\n  File \"/usr/lib/python3.11/queue.py\", line 168, in get\n    raise Empty\n_queue.Empty",
            "_queue.Empty (s.py:3)",
        ),
        (
            "  File \"/lab/server.py\", line 1\n    store = {\n            ^\nSyntaxError: '{' was never closed",
            "SyntaxError: '{' was never closed (server.py:1)",
        ),
        (
            "  + Exception Group Traceback (most recent call last):\n  |   File \"g.py\", line 9, in main\n  | ExceptionGroup: in a TaskGroup (1 sub-exception)\n  +-+---- 1 ----\n    | Traceback (most recent call last):\n    |   File \"g.py\", line 4, in f\n    | KeyError: 1",
            "KeyError: 1 (g.py:4)",
        ),
        (
            "TypeError: x is not iterable\n    at Array.forEach (<anonymous>)\n    at spread (/lab/b.js:7:31)\n    at Interface.emit (node:events:517:28)",
            "TypeError: x is not iterable (b.js:7)",
        ),
        ("failed: Error: no\n    at file:///lab/b.mjs:2:9 {\n  code: 1\n}", "Error: no (b.mjs:2)"),
        (
            "/lab/server.js:1\nconst = 1\n      ^\n\nSyntaxError: Unexpected token '='\n    at wrapSafe (node:internal/modules/cjs/loader:1:18)\n\nNode.js v22.1.0",
            "SyntaxError: Unexpected token '=' (server.js:1)",
        ),
        (
            "Exception in thread \"pool-1\" java.lang.NumberFormatException: For input string: \"x\"\n\tat java.base/java.lang.Integer.parseInt(Integer.java:652)\n\tat lab.Lab.main(Lab.java:3)\nCaused by: java.io.IOException: y",
            "NumberFormatException: For input string: \"x\" (Lab.java:3)",
        ),
        (
            "panic: assignment to entry in nil map\n\ngoroutine 1 [running]:\nmain.(*server).put(...)\n\t/lab/main.go:5\nmain.main()\n\t/lab/main.go:9 +0x1d\nexit status 2",
            "panic: assignment to entry in nil map (main.go:5)",
        ),
        (
            "panic: strings: negative Repeat count\n\ngoroutine 7 [running]:\nstrings.Repeat({0x1, 0x1}, 0x2)\n\t/opt/go/src/strings/strings.go:5 +0x5\nmain.main()\n\t/lab/main.go:9 +0x1d",
            "panic: strings: negative Repeat count (main.go:9)",
        ),
        ("thread 'main' (7) panicked at src/main.rs:2:5:\nno such key\nnote: run", "panic: no such key (main.rs:2)"),
        ("thread '<unnamed>' panicked at 'no such key', src/main.rs:2:5", "panic: no such key (main.rs:2)"),
        ("thread 'main' panicked at /rustc/1a/library/core/src/time.rs:9:1:\noverflow", "panic: overflow"),
        (
            "#<Thread:0x1 k.rb:3 run> terminated with exception (report_on_exception is true):\nk.rb:4:in `fetch': key not found: :a (KeyError)\n\tfrom k.rb:9:in `block in <main>'",
            "KeyError: key not found: :a (k.rb:4)",
        ),
        (
            "/usr/lib/ruby/3.4.0/json/common.rb:216:in 'JSON.parse': unexpected token (JSON::ParserError)\n\tfrom /lab/k.rb:9:in '<main>'",
            "JSON::ParserError: unexpected token (k.rb:9)",
        ),
    ];

    #[test]
    fn first_exception_is_located_in_every_language() {
        for (log, exception) in REPORTS {
            assert_eq!(exception_in(log).as_deref(), Some(exception), "{log}");
        }
    }

    #[test]
    fn mention_of_an_error_is_not_an_exception() {
        for log in [
            "",
            "Error: no leader\nretrying",
            "panic: not yet",
            "state\n  at term 3",
            "  File \"s.py\", line 3, in f\nReceived: 1",
            "Traceback (most recent call last):\n  File \"s.py\", line 3, in f",
        ] {
            assert_eq!(exception_in(log), None, "{log}");
        }
    }

    #[test]
    fn a_dump_of_stacks_names_the_frame_that_runs() {
        let python = "Thread 0x2 (most recent call first):\n  File \"/lab/loop.py\", line 30 in <module>\n\nCurrent thread 0x1 (most recent call first):\n  File \"/usr/lib/python3.11/queue.py\", line 9 in empty\n  File \"/lab/loop.py\", line 12 in handle";
        let go = "SIGQUIT: quit\n\ngoroutine 6 gp=0x1 m=0 [running]:\nmain.handle(...)\n\t/lab/loop.go:12 +0x1 fp=0x2 sp=0x3";
        assert_eq!(running_frame_in(python).as_deref(), Some("loop.py:12 in handle"));
        assert_eq!(running_frame_in(go).as_deref(), Some("loop.go:12 in main.handle"));
        assert_eq!(running_frame_in("Aborted"), None);
    }
}
