//! Makes all tests use one Python interpreter, which starts quickly.

use std::env;
use std::sync::LazyLock;

use test_needs::needs;

use super::files::directory_of_links;
use super::programs::{PYTHON, describe_if_missing};
use super::project::quoted;

/// Returns the path of the interpreter.
pub fn python_interpreter() -> &'static str {
    PYTHON.as_deref().expect("the test has `#[needs(python3)]`")
}

/// Returns the interpreter as the first word of a command in a script.
pub fn python_word() -> String {
    quoted(python_interpreter())
}

/// Returns a value for `PATH` in which `python3` is that interpreter, and all other programs are unchanged.
pub fn search_path() -> &'static str {
    static PATH: LazyLock<String> = LazyLock::new(|| {
        let path = env::var("PATH").expect("PATH is set");
        let Some(interpreter) = &*PYTHON else { return path };
        format!("{}:{path}", directory_of_links(&[("python3", interpreter.into())]).display())
    });
    &PATH
}

/// Returns the environment of every `master`. Cargo's `LD_LIBRARY_PATH` would cost every supervised process more than a
/// hundred trapped syscalls. The warning about addresses would be in most outputs in a container.
pub fn common_variables() -> [(&'static str, &'static str); 3] {
    [("PATH", search_path()), ("LD_LIBRARY_PATH", ""), ("SPLITBRAIN_ALLOW_ASLR", "1")]
}

#[needs(python3)]
#[test]
fn a_requirement_may_have_a_version_or_a_library() {
    for met in ["python3 >= 3.2", "python3 >= 3", "python3 with json", "no-such-program|sh"] {
        assert_eq!(describe_if_missing(met), None);
    }
    for unmet in ["python3 >= 3.100", "python3 with no_such_module", "no-such-program"] {
        assert_eq!(describe_if_missing(unmet).as_deref(), Some(unmet));
    }
}
