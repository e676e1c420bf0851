//! Shims let programs for Maelstrom run in virtual time, although these use clocks, threads and random numbers freely.
//!
//! A shim is a module that the interpreter of a language loads before the program, because environment variables tell
//! it to. The shim speaks the node protocol on behalf of the program. To add a language, add its module in `shim/`,
//! and the variables that make its interpreter load the module to [`ShimFiles::environment`].

use std::cell::OnceCell;
use std::ffi::OsString;
use std::path::PathBuf;

use splitbrain_core::base::SystemError;
use splitbrain_os::fixed_modes;
use splitbrain_os::temporary::TemporaryDirectory;

const PYTHON: (&str, &str) = ("sitecustomize.py", include_str!("shim/sitecustomize.py"));
const NODE: (&str, &str) = ("shim.js", include_str!("shim/shim.js"));

/// The directory with the modules of all shims. It is removed when the value that has written the modules is dropped.
#[derive(Default)]
pub(super) struct ShimFiles {
    directory: PathBuf,
    written: OnceCell<TemporaryDirectory>,
}

impl ShimFiles {
    /// Chooses the directory, which must be absolute, since an interpreter may run in another one. Nothing is written
    /// yet.
    pub fn new(directory: PathBuf) -> Self {
        Self { directory, written: OnceCell::new() }
    }

    /// Returns the variables that make interpreters load the modules. The first call writes the modules.
    ///
    /// # Errors
    /// A module cannot be written.
    pub fn environment(&self) -> Result<[(&'static str, OsString); 3], SystemError> {
        if self.written.get().is_none() {
            let attempt = || format!("write to the directory {}", self.directory.display());
            fixed_modes::create_dir_all(&self.directory).map_err(SystemError::while_trying(attempt))?;
            for (name, text) in [PYTHON, NODE] {
                fixed_modes::write(&self.directory.join(name), text).map_err(SystemError::while_trying(attempt))?;
            }
            self.written.get_or_init(|| TemporaryDirectory::adopt(self.directory.clone()));
        }
        let mut python_path = self.directory.clone().into_os_string();
        if let Some(others) = std::env::var_os("PYTHONPATH") {
            python_path.push(":");
            python_path.push(others);
        }
        let node_options = format!("--require \"{}\"", self.directory.join(NODE.0).display());
        Ok([("SPLITBRAIN_SHIM", "1".into()), ("PYTHONPATH", python_path), ("NODE_OPTIONS", node_options.into())])
    }
}
