//! Recognizes the errors of shells and interpreters about a script that they could not load.
//!
//! Such a command fails without having tested anything. A script that has started, and then misses a data file, is not
//! meant: that may be the very failure that a test expects.

/// Parts of the errors, each with the program that prints it.
const PHRASES: [&str; 25] = [
    // dash, about its script. Errors of the script's own commands have a line number above 0.
    "sh: 0: cannot open ",
    "sh: 0: Can't open ",
    ": Syntax error: ",
    // bash, BusyBox and zsh
    ": syntax error near unexpected token",
    ": syntax error: unexpected end of file",
    "sh: can't open '",
    "zsh: can't open input file",
    // Python and pytest
    ": can't open file '",
    ": No module named ",
    ": Error while finding module specification for ",
    "ImportError: ",
    "ERROR: file or directory not found: ",
    // Node.js
    "Cannot find module '",
    "Cannot find package '",
    // Ruby and Perl
    " (LoadError)",
    "Can't open perl script ",
    " in @INC ",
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
    output.lines().any(is_startup_error) || has_python_syntax_error(output)
}

fn is_startup_error(line: &str) -> bool {
    let is_missing_go_file = line.starts_with("stat ") && line.ends_with(".go: no such file or directory");
    is_missing_go_file || PHRASES.iter().any(|phrase| line.contains(phrase))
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
        ] {
            assert!(has_startup_error(output), "{output}");
        }
    }

    #[test]
    fn a_failure_of_a_script_that_runs_is_not() {
        for output in [
            "",
            "cat: /data/state: No such file or directory\n",
            "probe.sh: 1: cannot open /data/state: No such file\n",
            "Traceback (most recent call last):\nFileNotFoundError: [Errno 2] No such file or directory: 'state'\n",
            "SyntaxError: Unexpected end of JSON input\n    at JSON.parse (<anonymous>)\n",
            "ERROR:  syntax error at or near \"x\"\n",
        ] {
            assert!(!has_startup_error(output), "{output}");
        }
    }
}
