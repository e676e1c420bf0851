//! Chooses the Python interpreter once, because the tests start it thousands of times.
//!
//! The `python3` on `PATH` is often a launcher such as pyenv's, or has packages with startup hooks. Either takes several
//! times as long to start as the system's interpreter, and the tests need only the standard library.

use std::env;
use std::process::Command;
use std::sync::LazyLock;

use super::files::directory_of_links;

/// Returns the path of the interpreter.
pub fn python_interpreter() -> &'static str {
    INTERPRETER.as_deref().expect("the tests need Python 3.10 or newer")
}

/// Returns a value for `PATH` in which `python3` is that interpreter, and all other programs are unchanged.
pub fn search_path() -> &'static str {
    static PATH: LazyLock<String> = LazyLock::new(|| {
        let path = env::var("PATH").expect("PATH is set");
        let Some(interpreter) = &*INTERPRETER else { return path };
        format!("{}:{path}", directory_of_links(&[("python3", interpreter.into())]).display())
    });
    &PATH
}

/// Returns the environment of every `master`. Cargo's `LD_LIBRARY_PATH` would cost every supervised process more than a
/// hundred trapped syscalls. The warning about addresses would be in most outputs in a container.
pub fn common_variables() -> [(&'static str, &'static str); 3] {
    [("PATH", search_path()), ("LD_LIBRARY_PATH", ""), ("SPLITBRAIN_ALLOW_ASLR", "1")]
}

static INTERPRETER: LazyLock<Option<String>> = LazyLock::new(|| {
    let program = "import sys; assert sys.version_info >= (3, 10); print(sys.executable, end='')";
    for candidate in ["/usr/bin/python3", "python3"] {
        if let Ok(output) = Command::new(candidate).args(["-Sc", program]).output()
            && output.status.success()
        {
            return String::from_utf8(output.stdout).ok();
        }
    }
    None
});
