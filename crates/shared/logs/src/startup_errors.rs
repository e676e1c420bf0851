//! Recognizes the errors of shells and interpreters about a script that they could not load.
//!
//! Such a command fails without having tested anything. A script that has started, and then misses a data file, is not
//! meant: that may be the very failure that a test expects.

/// Parts of the errors, each with the program that prints it.
const PHRASES: [&str; 26] = [
    // dash, about its script. Errors of the script's own commands have a line number above 0.
    "sh: 0: cannot open ",
    "sh: 0: Can't open ",
    ": .: cannot open ",
    // bash, BusyBox and zsh
    ": syntax error near unexpected token",
    ": syntax error: unexpected end of file",
    "sh: can't open '",
    "zsh: can't open input file",
    // Python and pytest
    ": can't open file '",
    ": Error while finding module specification for ",
    "ERROR: file or directory not found: ",
    // Node.js
    "Cannot find module '",
    "Cannot find package '",
    // Ruby and Perl
    " (LoadError)",
    "Can't open perl script ",
    " in @INC ",
    " aborted due to compilation errors.",
    // awk and sed
    "cannot open source file ",
    "sed: couldn't open file ",
    // Java
    "Could not find or load main class ",
    "Unable to access jarfile ",
    "java.lang.NoClassDefFoundError",
    // PHP, Tcl, Lua and make
    "Could not open input file: ",
    "couldn't read file \"",
    "lua: cannot open ",
    "No rule to make target ",
    // The dynamic linker
    ": error while loading shared libraries: ",
];

/// Returns whether the output of a failed command says that its script, or a module of it, could not be loaded.
#[must_use]
pub fn has_startup_error(output: &str) -> bool {
    let last_line = output.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default();
    output.lines().any(is_startup_error) || is_fatal_error(last_line) || has_python_syntax_error(output)
}

/// Returns whether a line is an error that counts only at the end of the output, since a script can go on without an
/// optional module or program.
fn is_fatal_error(line: &str) -> bool {
    if line.starts_with("ImportError: ") || line.contains(": No module named ") {
        return true;
    }
    let Some(message) = message_of_shell(line) else { return false };
    message.starts_with("Syntax error: ")
        || message.starts_with("cd: ")
        || message.ends_with(": not found")
        || message.ends_with(": command not found")
}

/// Returns the text after `SCRIPT: 3: ` of dash, or after `SCRIPT: line 3: ` of bash.
fn message_of_shell(line: &str) -> Option<&str> {
    let (script, rest) = line.split_once(": ")?;
    let (location, message) = rest.split_once(": ")?;
    let number = location.strip_prefix("line ").unwrap_or(location);
    let is_from_shell = !script.contains(' ') && number.parse::<u32>().is_ok();
    is_from_shell.then_some(message)
}

fn is_startup_error(line: &str) -> bool {
    let is_missing_go_file = line.starts_with("stat ") && line.ends_with(".go: no such file or directory");
    // mawk has one message for programs and data files.
    let is_missing_awk_file = line.starts_with("awk: cannot open ") && line.contains(".awk");
    is_missing_go_file || is_missing_awk_file || PHRASES.iter().any(|phrase| line.contains(phrase))
}

/// Only errors in a script come without a traceback. Node.js has a `SyntaxError` for invalid JSON too.
fn has_python_syntax_error(output: &str) -> bool {
    let is_error = |line: &str| ["SyntaxError: ", "IndentationError: "].iter().any(|name| line.starts_with(name));
    output.starts_with("  File \"") && output.lines().any(is_error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_that_cannot_be_loaded_is_recognized() {
        for output in [
            "sh: 0: cannot open probe.sh: No such file\n",
            "probe.sh: 2: Syntax error: end of file unexpected\n",
            "python3: can't open file '/work/probe.py': [Errno 2] No such file or directory\n",
            "/usr/bin/python3: No module named probe\n",
            "Traceback (most recent call last):\n  File \"p.py\", line 1, in <module>\nModuleNotFoundError: No module named 'x'\n",
            "  File \"probe.py\", line 1\n    if\n      ^\nSyntaxError: invalid syntax\n",
            "node:internal/modules/cjs/loader:1210\n  throw err;\n\nError: Cannot find module '/work/probe.js'\n",
            "ruby: No such file or directory -- probe.rb (LoadError)\n",
            "Can't open perl script \"probe.pl\": No such file or directory\n",
            "Error: Could not find or load main class Probe\n",
            "stat probe.go: no such file or directory\n",
            "sh: 1: .: cannot open ./probe.sh: No such file\n",
            "sh: 1: cd: can't cd to tests\n",
            "probe.sh: 1: nosuchtool: not found\n",
            "probe.sh: line 1: nosuchtool: command not found\n",
            "sed: couldn't open file probe.sed: No such file or directory\n",
        ] {
            assert!(has_startup_error(output), "{output}");
        }
    }

    #[test]
    fn runtime_failure_is_not_a_startup_error() {
        for output in [
            "",
            "cat: /data/state: No such file or directory\n",
            "probe.sh: 1: cannot open /data/state: No such file\n",
            "Traceback (most recent call last):\nFileNotFoundError: [Errno 2] No such file or directory: 'state'\n",
            "SyntaxError: Unexpected end of JSON input\n    at JSON.parse (<anonymous>)\n",
            "ERROR 1064: Syntax error: near SELEC\n",
            "ImportError: optional speedups are missing\nwrite refused\n",
            "ERROR:  syntax error at or near \"x\"\n",
        ] {
            assert!(!has_startup_error(output), "{output}");
        }
    }
}
