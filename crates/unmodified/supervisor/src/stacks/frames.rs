//! Gives frames their functions and lines, and tells the program's own from those of runtimes and libraries.

use std::path::Path;

use splitbrain_container::{NamedFrame, Suspicion, ThreadStack};

use crate::abi::{Address, NULL};
use crate::arch::FrameRegisters;
use crate::code::debug_info::SourcePlace;
use crate::code::file::CodeFile;
use crate::code::unwind::{FrameCode, MAX_FRAMES, Unwinder};
use crate::ids::VirtualPid;

/// The state of a thread or goroutine, if the owner of the lock is unknown.
pub const WAITS_FOR_LOCK: &str = "waits for a lock";

const MAX_GOROUTINES: u64 = 2_000;
/// The offset of `m` in `runtime.g`. `sched.sp` and `sched.pc` follow.
const GOROUTINE_THREAD: u64 = 48;

// The beginnings of names that the user has not written.
const INTERPRETERS: [&str; 4] = ["python", "libpython", "libnode", "libjvm"];
const LIBRARY_SOURCES: [&str; 4] = ["/rustc/", "/usr/include/", "/usr/lib/", "library/"];
const LIBRARY_FUNCTIONS: [&str; 8] = ["__", "_start", "std::", "core::", "alloc::", "runtime.", "sync.", "time."];
/// Parts of the names of library functions that take a lock.
const LOCK_FUNCTIONS: [&str; 7] = [
    "pthread_mutex_lock",
    "pthread_rwlock_",
    "::lock_contended",
    "::read_contended",
    "::write_contended",
    "Mutex).Lock",
    "_SemacquireMutex",
];

/// Names frames. One with inlined calls becomes several.
pub fn named_frames(stack: &[FrameCode]) -> Vec<NamedFrame> {
    // The working directory only affects how frames are shown, so a stack is still useful without it.
    let (mut frames, directory) = (Vec::new(), std::env::current_dir().unwrap_or_default());
    let note = |text: &str| NamedFrame { function: Some(text.to_owned()), place: String::new(), is_own: false };
    for code in stack {
        match code {
            FrameCode::File(file, address) => frames.extend(frames_at(file, *address, &directory)),
            FrameCode::Other(text) => frames.push(note(text)),
        }
    }
    if stack.len() >= MAX_FRAMES {
        frames.push(note(&format!("(only the innermost {MAX_FRAMES} frames are saved)")));
    }
    frames
}

/// Source files are named relative to `directory`, if they are in it.
fn frames_at(file: &CodeFile, address: u64, directory: &Path) -> Vec<NamedFrame> {
    let starts_with_any = |name: &str, starts: &[&str]| starts.iter().any(|start| name.starts_with(start));
    let function = file.function_at(address);
    let is_runtime = file.is_runtime_library() || starts_with_any(&file.name, &INTERPRETERS);
    let is_library = is_runtime || file.is_go_at(address) && function.is_some_and(|it| file.is_library(it));
    // The debug information of a runtime takes long to read, and only some hosts have it.
    let mut places = if is_runtime { Vec::new() } else { file.places_at(address) };
    let outermost = places.pop().unwrap_or_default();
    places.push(SourcePlace {
        symbol: function.and_then(|function| function.symbol.clone()).or(outermost.symbol),
        line: outermost.line.or_else(|| file.go_instruction(address)?.line()),
    });
    let frame = |SourcePlace { symbol, line }| {
        let function = symbol.as_deref().map(CodeFile::readable);
        let is_own = !is_library
            && !function.as_ref().is_some_and(|it| starts_with_any(it.trim_start_matches('<'), &LIBRARY_FUNCTIONS))
            && !line.as_ref().is_some_and(|line| starts_with_any(line, &LIBRARY_SOURCES));
        let place = match line.as_deref().map(Path::new) {
            Some(line) if !is_own => format!("at {}", line.file_name().unwrap_or_default().display()),
            Some(line) => format!("at {}", line.strip_prefix(directory).unwrap_or(line).display()),
            None if is_runtime && function.is_some() => format!("in {}", file.name),
            None => format!("in {}+{address:#x}", file.name),
        };
        NamedFrame { function, place, is_own }
    };
    places.into_iter().map(frame).collect()
}

/// Returns whether a stack ends in an attempt to take a lock.
pub fn is_locking(frames: &[NamedFrame]) -> bool {
    let mut functions = frames.iter().filter_map(|frame| frame.function.as_ref());
    functions.any(|function| LOCK_FUNCTIONS.iter().any(|part| function.contains(part)))
}

/// Returns the parked goroutines of a Go program, unless it is stripped. The others are on threads, or about to be.
pub fn goroutines(process: VirtualPid, unwinder: &mut Unwinder<'_>) -> Vec<ThreadStack> {
    let (mut stacks, memory) = (Vec::new(), unwinder.memory);
    let all = unwinder.variable("runtime.allgs").and_then(|slice| memory.peek::<[u64; 2]>(slice));
    let [list, length] = all.unwrap_or_default();
    for index in 0..length.min(MAX_GOROUTINES) {
        let goroutine = memory.peek::<Address>(list.wrapping_add(8 * index)).unwrap_or(NULL);
        let Some([NULL, sp, pc]) = memory.peek::<[u64; 3]>(goroutine.wrapping_add(GOROUTINE_THREAD)) else {
            continue;
        };
        let frame = FrameRegisters { pc: pc.saturating_sub(1), sp, frame_pointer: NULL, link: None };
        let frames = named_frames(&unwinder.unwind(frame));
        if frames.first().is_some_and(|frame| frame.function.as_deref() == Some("runtime.gopark")) {
            let (state, suspicion) =
                if is_locking(&frames) { (WAITS_FOR_LOCK, Suspicion::Locked) } else { ("waits", Suspicion::None) };
            let name = format!("goroutine of process {process}");
            stacks.push(ThreadStack { name, state: state.to_owned(), suspicion, frames, ..ThreadStack::default() });
        }
    }
    stacks
}
