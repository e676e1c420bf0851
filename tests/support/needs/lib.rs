//! Provides `#[needs(…)]`, which keeps a test that cannot run from being counted as passed.
//!
//! The standard test harness cannot skip a test at run time, so requirements are checked when the tests are compiled.
//! `build.rs` has them compiled again when `PATH` or a `bin` directory on it changes. A change of the kernel's settings,
//! of libraries or of the user is not noticed: run `cargo clean -p test-needs` then.

mod programs;

use std::collections::BTreeMap;
use std::sync::Mutex;

use proc_macro::{Delimiter, Group, TokenStream, TokenTree};

/// Requirements that are not programs, with their descriptions. `build.rs` probes them.
const FEATURES: [(&str, &str); 13] = [
    ("linux", "Linux with subreapers"),
    ("child_lists", "/proc/PID/task/TID/children"),
    ("terminal_keys", "pseudo-terminals that handle Ctrl-C and Ctrl-D"),
    ("fixed_addresses", "a host on which supervised programs have fixed addresses"),
    ("landlock", "Landlock of Linux 6.2"),
    ("ptrace", "ptrace on x86-64 or arm64"),
    ("namespaces", "permission to create namespaces"),
    ("tun", "access to /dev/net/tun"),
    ("ipv6", "IPv6 on the loopback interface"),
    ("no_seccomp", "a process without a seccomp filter"),
    ("holes", "a temporary directory that reports the holes of files"),
    ("birth_times", "a temporary directory that reports birth times"),
    ("root", "root"),
];

/// Declares what a test needs: `#[needs(python3, "redis-server", namespaces)]`, written above `#[test]`.
///
/// A requirement is one of the `FEATURES`, such as `ptrace`, or a program: a name on `PATH`, an absolute path, or several
/// of these separated by `|`, of which one is enough. A program may be followed by a minimum version, as in
/// `"python3 >= 3.10"`, or by a library, as in `"python3 with lmdb"` and `"cc with libc.a"`.
///
/// If a requirement is not met, the test is reported as ignored, with the reason. If it is run anyway, it fails.
#[proc_macro_attribute]
pub fn needs(requirements: TokenStream, test: TokenStream) -> TokenStream {
    let mut tokens: Vec<_> = test.into_iter().collect();
    if find_attribute(&tokens, "test").is_none() {
        return parse(r#"compile_error!("write `#[needs]` above `#[test]`");"#);
    }
    let names = requirements.into_iter().filter(|token| !matches!(token, TokenTree::Punct(_)));
    let missing: Vec<_> = names.filter_map(|name| describe_if_missing(name.to_string().trim_matches('"'))).collect();
    if missing.is_empty() {
        return tokens.into_iter().collect();
    }
    let reason = format!("needs {}", missing.join(", "));
    // CI fails if the label of a quick test begins with `needs`. It installs the programs of slow tests separately.
    let mut label = reason.clone();
    if let Some(index) = find_attribute(&tokens, "ignore") {
        label.insert_str(0, "slow, and ");
        tokens.drain(index..index + 2);
    }
    // The body stays, so that it is compiled and linted on every machine.
    let mut body = parse(&format!("fn fail() {{ panic!(\"this test {{}}\", {reason:?}) }} fail();"));
    body.extend(tokens.pop());
    tokens.push(Group::new(Delimiter::Brace, body).into());
    parse(&format!("#[ignore = {label:?}] #[allow(unused_braces)]")).into_iter().chain(tokens).collect()
}

/// Returns the description of a requirement, unless this machine meets it.
fn describe_if_missing(name: &str) -> Option<String> {
    match FEATURES.into_iter().find(|(feature, _)| *feature == name) {
        Some((_, description)) => {
            (!env!("OFFERED_FEATURES").split(',').any(|offered| offered == name)).then(|| description.to_owned())
        }
        None => {
            // Hundreds of tests have the same requirement, and a probe may start a program.
            static PROBED: Mutex<BTreeMap<String, Option<String>>> = Mutex::new(BTreeMap::new());
            let mut probed = PROBED.lock().expect("an invalid requirement has been reported");
            probed.entry(name.to_owned()).or_insert_with(|| programs::describe_if_missing(name)).clone()
        }
    }
}

/// Returns the index of the `#` that begins the attribute with this name.
fn find_attribute(tokens: &[TokenTree], name: &str) -> Option<usize> {
    tokens.windows(2).position(|pair| match pair {
        [TokenTree::Punct(hash), TokenTree::Group(attribute)] if hash.as_char() == '#' => {
            attribute.stream().into_iter().next().is_some_and(|first| first.to_string() == name)
        }
        _ => false,
    })
}

fn parse(code: &str) -> TokenStream {
    code.parse().expect("the generated code is valid")
}
