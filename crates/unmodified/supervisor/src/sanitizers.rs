//! Turns off the leak check of AddressSanitizer, and finds reports in output that the master never reads.
//!
//! The leak check traces its own process, and fails the exit of one that is traced already. The sanitizer's runtime
//! reads its options from `/proc/self/environ` with a syscall of its own. Only that syscall gets another file, so no
//! program sees a change in its environment.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use memchr::memmem;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_logs::scan_for_sanitizer_reports;

use crate::code::sections::read_section;
use crate::ids::Tid;
use crate::machine::virtual_files::{Content, VirtualFile};
use crate::maps::mapping_at;
use crate::registers::Registers;

pub const OWN_ENVIRONMENT: &str = "/proc/self/environ";

/// The most findings in an incarnation.
const MAX_FINDINGS: usize = 10;
const NO_LEAK_CHECK: &str = "a program asks for leak detection, which does not work in virtual time and fails when the \
                             program exits; use `--time wall`, or set LSAN_OPTIONS=detect_leaks=0";

/// The findings about sanitizers on a node.
#[derive(Default)]
pub struct NodeSanitizers {
    known: BTreeSet<String>,
    pub unreported: Vec<Finding>,
    /// By device, inode and time of the last change.
    files: BTreeMap<(u64, u64, [i64; 2]), SanitizerStrings>,
}

/// What the string literals of an ELF file reveal.
#[derive(Clone, Copy)]
struct SanitizerStrings {
    has_leak_check: bool,
    has_asan_options: bool,
    wants_leak_check: Option<bool>,
}

impl NodeSanitizers {
    /// Searches the stderr of a `read=` or `write=` command.
    pub fn scan_request(&mut self, stderr: &Path) {
        scan_for_sanitizer_reports(stderr, 0, &mut |report| {
            self.add(
                Code::ExcusedReport,
                format!(
                    "a `read=` or `write=` command printed a report of {}; run it with `exec` to see the report",
                    report.summary
                ),
            );
        });
    }

    fn add(&mut self, code: Code, message: String) {
        if self.known.len() < MAX_FINDINGS && self.known.insert(message.clone()) {
            self.unreported.push(Finding::new(code, message));
        }
    }

    /// Returns a substitute for [`OWN_ENVIRONMENT`] if `open` comes from a runtime that would check for leaks by
    /// default. The user's own choice stays in force.
    pub fn environment_without_leak_check(&mut self, tid: Tid, open: &Registers) -> Option<VirtualFile> {
        let runtime = self.strings_of(&mapping_at(tid.as_pid(), open.pc())?.path?)?;
        if !runtime.has_leak_check {
            return None;
        }
        let environment = fs::read(format!("/proc/{tid}/environ")).ok()?;
        let [asan, lsan] = [b"ASAN_OPTIONS=", b"LSAN_OPTIONS="].map(|name| {
            environment.split(|byte| *byte == 0).find_map(|variable| variable.strip_prefix(name)).unwrap_or_default()
        });
        // With `-fsanitize=leak`, the runtime has no other purpose.
        let is_leak_only = !runtime.has_asan_options;
        // The executable has the text that its `__asan_default_options` returns.
        let built_in = || self.strings_of(&format!("/proc/{tid}/exe"))?.wants_leak_check;
        let of_asan = if is_leak_only { Some(true) } else { wants_leak_check(asan) };
        if let Some(is_wanted) = wants_leak_check(lsan).or(of_asan).or_else(built_in) {
            if is_wanted {
                self.add(Code::SanitizerLimit, NO_LEAK_CHECK.to_owned());
            }
            return None;
        }
        // The runtime takes the first variable of a name.
        let text = [b"LSAN_OPTIONS=detect_leaks=0:", lsan, b"\0", &environment].concat();
        Some(VirtualFile { path: OWN_ENVIRONMENT.to_owned(), content: Content::Text(text) })
    }

    fn strings_of(&mut self, path: &str) -> Option<SanitizerStrings> {
        let file = fs::metadata(path).ok()?;
        let key = (file.dev(), file.ino(), [file.ctime(), file.ctime_nsec()]);
        Some(*self.files.entry(key).or_insert_with(|| {
            let strings = read_section(path, ".rodata").unwrap_or_default();
            SanitizerStrings {
                has_leak_check: memmem::find(&strings, b"LeakSanitizer has encountered").is_some(),
                has_asan_options: memmem::find(&strings, b"ASAN_OPTIONS").is_some(),
                wants_leak_check: wants_leak_check(&strings),
            }
        }))
    }
}

/// Returns the last value of `detect_leaks` in a list of options.
fn wants_leak_check(options: &[u8]) -> Option<bool> {
    const OPTION: &[u8] = b"detect_leaks=";
    memmem::rfind_iter(options, OPTION).find_map(|index| {
        // The runtime's own help mentions the option too.
        if options[..index].ends_with(b"if ") {
            return None;
        }
        let first = options[index + OPTION.len()..].iter().find(|byte| !b"'\"".contains(byte))?;
        // The values are 1, `yes` and `true`, or 0, `no` and `false`.
        Some(b"1yt".contains(first))
    })
}
