//! A run as users of the library see it: as text, as a page or as a picture.
//!
//! Recording a trace would make every run several times slower. So results keep a [`DrawingSource`], which executes the
//! run again if somebody asks.

use std::ffi::OsStr;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{env, fmt, fs, io, thread};

use splitbrain_core::base::wrap::wrapped;
use xxhash_rust::xxh3::xxh3_64;

use crate::columns::columns;
use crate::{Diagram, DiagramLength, MAX_PICTURE_HEIGHT, NoteKind, View, page, picture};

/// The width of the text, in characters.
const WIDTH: usize = 120;
/// The most characters of a test's name in the name of a file.
const NAME_CHARACTERS: usize = 120;

/// The space-time diagram of a run: a line for each node, the messages between them, the faults and the verdict.
/// Displayed, it is its [text](Self::text).
///
/// ```
/// let script = "cluster servers=2 clients=2\ncut s1 s2\nput c1 x 1\nget c2 x\nverify linearizable\n";
/// let drawing = splitbrain::run(script, &Default::default()).drawing();
/// assert!(drawing.text().starts_with("✗ not linearizable: c2 get x"));
/// assert!(drawing.why().unwrap().text().contains("lost"));
/// ```
#[derive(Clone, Debug)]
pub struct Drawing {
    title: String,
    diagram: Arc<Diagram>,
    view: View,
}

impl Drawing {
    #[doc(hidden)]
    #[must_use]
    pub fn new(title: &str, diagram: Diagram) -> Self {
        Self { title: title.to_owned(), diagram: Arc::new(diagram), view: View { width: WIDTH, ..View::whole() } }
    }

    /// Returns the verdict, and below it the run with a column for each node.
    #[must_use]
    pub fn text(&self) -> String {
        let columns = columns(&self.diagram, &self.view, DiagramLength::WithoutHints, &|_, text| text.to_owned());
        format!("{}\n{columns}", wrapped(&self.diagram.verdict(), WIDTH))
    }

    /// Returns the run as one HTML page, which needs no other files. It opens at the moment that went wrong.
    #[must_use]
    pub fn page(&self) -> String {
        page(&self.diagram, &self.title, &self.view)
    }

    /// Returns the run as a picture in SVG.
    ///
    /// # Errors
    /// If the run is too long for a picture. The error says so in a sentence.
    pub fn picture(&self) -> Result<String, String> {
        picture(&self.diagram, &self.title, &self.view).map_err(|height| {
            format!(
                "the SVG diagram would be {height} pixels high, but the limit is {MAX_PICTURE_HEIGHT}; use `page` to \
                 see the whole run, or `why` to see a part"
            )
        })
    }

    /// Returns the part of the run that led to the first wrong answer, with the lost messages that would have changed
    /// it. Returns `None` if no finding is about an answer.
    #[must_use]
    pub fn why(&self) -> Option<Self> {
        let diagram = &self.diagram;
        let operation = diagram.findings.iter().find_map(|finding| finding.operation(diagram))?;
        Some(Self { view: self.view.clone().with_past_of(diagram, operation), ..self.clone() })
    }

    /// Writes the [page](Self::page) into `target/splitbrain`, and returns its path. The file is named after the test
    /// and the script, so the next run of the test replaces it.
    ///
    /// # Errors
    /// If the file cannot be written. The error names it.
    pub fn save_page(&self) -> io::Result<PathBuf> {
        let folder = target_folder().join("splitbrain");
        let file = folder.join(self.file_name());
        match fs::create_dir_all(folder).and_then(|()| fs::write(&file, self.page())) {
            Ok(()) => Ok(file),
            Err(error) => Err(io::Error::new(error.kind(), format!("cannot write {}: {error}", file.display()))),
        }
    }

    /// Saves the page. Returns the last line for the message of a failed test.
    #[doc(hidden)]
    pub fn leave_page(&self) -> String {
        match self.save_page() {
            Ok(file) => format!("HTML report of the run: {}", file.display()),
            Err(error) => format!("no HTML report was written for the run: {error}"),
        }
    }

    fn file_name(&self) -> String {
        // The test harness names each thread after its test.
        let test = thread::current().name().unwrap_or("run").replace("::", "-");
        let is_plain = |c: &char| c.is_ascii_alphanumeric() || "_-".contains(*c);
        let test: String = test.chars().filter(is_plain).take(NAME_CHARACTERS).collect();
        let commands = self.diagram.notes.iter().filter(|note| note.kind == NoteKind::Command);
        let script = commands.fold(self.title.clone(), |script, command| script + "\n" + &command.text);
        format!("{test}-{:08x}.html", xxh3_64(script.as_bytes()) >> 32)
    }
}

impl fmt::Display for Drawing {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text())
    }
}

/// Returns the directory into which Cargo builds. In a workspace it is not below the working directory of a test, but
/// the test's program is in it, as `target/debug/deps/NAME`.
fn target_folder() -> PathBuf {
    // If the program's path is unknown, the fallback below applies.
    let program = env::current_exe().unwrap_or_default();
    let is_of_cargo = |folder: &&Path| folder.ends_with("deps") || folder.ends_with("examples");
    let around_program = program.parent().filter(is_of_cargo).and_then(|folder| folder.ancestors().nth(2));
    let named = env::var_os("CARGO_TARGET_DIR");
    around_program.unwrap_or_else(|| Path::new(named.as_deref().unwrap_or(OsStr::new("target")))).to_owned()
}

/// A function that draws a run. It is no part of a result's value, so all sources are equal.
#[derive(Clone)]
pub struct DrawingSource(Arc<dyn Fn() -> Drawing + Send + Sync>);

impl DrawingSource {
    /// Creates a source.
    pub fn new(draw: impl Fn() -> Drawing + Send + Sync + 'static) -> Self {
        Self(Arc::new(draw))
    }

    /// Draws the run.
    #[must_use]
    pub fn draw(&self) -> Drawing {
        self.0()
    }
}

/// The source of a run that cannot be executed again.
impl Default for DrawingSource {
    fn default() -> Self {
        let missing = || Some("no events were recorded".to_owned());
        Self::new(move || Drawing::new("no run", Diagram { missing: missing(), ..Diagram::default() }))
    }
}

impl PartialEq for DrawingSource {
    fn eq(&self, _other: &Self) -> bool {
        true
    }
}

impl Eq for DrawingSource {}

// Every drawing begins with new servers, so a panic leaves nothing half done.
impl UnwindSafe for DrawingSource {}
impl RefUnwindSafe for DrawingSource {}

impl fmt::Debug for DrawingSource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("..")
    }
}
