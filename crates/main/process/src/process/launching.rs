//! Prepares what the process of a node needs: its directories, its undo log and the watchdog.

use std::path::PathBuf;
use std::rc::Rc;

use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::wire::program_disk::DiskSetup;
use splitbrain_orchestrator::{Beginning, Runtime, ServerProgram};
use splitbrain_os::open_files;
use splitbrain_os::temporary::TemporaryDirectory;

use crate::launcher::Launcher;
use crate::process::{Processes, UNDO_LOG_DIRECTORY, absolute, create_directory};
use crate::starting;
use crate::watchdog::Watchdog;

impl Processes {
    /// Makes the directories of a node, and returns what starts its process.
    pub(super) fn launcher(
        &mut self,
        name: NodeName,
        program: &ServerProgram,
        beginning: Beginning,
        disk: Option<&DiskSetup>,
    ) -> Result<Launcher, SystemError> {
        if self.context.residents.is_some() {
            // No user program inherits this limit, and raising it is cheaper than counting the open files.
            open_files::raise_limit();
        } else {
            open_files::raise_limit_if_near();
        }
        let directory = self.directory_of(name);
        // Clients are built in, unless they have a network, in which they run user commands.
        if (name.is_server() || program.networked().is_some())
            && let Some(confinement) = &self.confinement
        {
            confinement.prepare(name)?;
        }
        create_directory(&directory)?;
        let data = if name.is_server() {
            let data = directory.join("data");
            create_directory(&data)?;
            // Absolute, because a program may change its working directory.
            Some(absolute(&data))
        } else {
            None
        };
        let files = match program.piped() {
            Some(spec) if name.is_server() => self.files_of(name, spec, None)?,
            _ => None,
        };
        let watchdog = self.watchdog()?;
        let disk = match disk {
            Some(setup) => Some((setup.clone(), self.undo_log(name)?)),
            None => None,
        };
        Ok(Launcher {
            name,
            program: program.clone(),
            log: directory.join("log"),
            data,
            files,
            storage: self.storage_of(name),
            context: self.context.clone(),
            watchdog,
            beginning,
            disk,
            wipe: self.last_wipe(name),
            confinement: self.confinement.clone(),
        })
    }

    /// Starts the process of a node that is spawned later, unless the node can continue with an idle process.
    pub(super) fn start_early(
        &mut self,
        name: NodeName,
        program: &ServerProgram,
        beginning: Beginning,
    ) -> Result<(), SystemError> {
        let launcher = self.launcher(name, program, beginning, None)?;
        let is_idle = |words| self.context.idle.as_ref().is_some_and(|idle| idle.has(name, words));
        let start = starting::expected_runtime(&launcher);
        // A supervisor must know its disk before the program starts.
        let must_wait = start == Runtime::RealTime || start == Runtime::Supervised && beginning.may_have_disk;
        if !must_wait && !launcher.user_program().is_some_and(is_idle) {
            self.prepared.insert(name, (start, launcher.start(start)?));
        }
        Ok(())
    }

    pub(super) fn watchdog(&mut self) -> Result<Rc<Watchdog>, SystemError> {
        if self.watchdog.is_none() {
            self.watchdog = Some(Rc::new(Watchdog::start(self.context.step_limit, self.context.interruption.clone())?));
            if let Some(residents) = &self.context.residents {
                residents.watchdog.replace(self.watchdog.clone());
            }
        }
        Ok(Rc::clone(self.watchdog.as_ref().expect("started above")))
    }

    /// Creates the directory for the undo log of a node, and returns the path of the log.
    fn undo_log(&mut self, name: NodeName) -> Result<PathBuf, SystemError> {
        let directory = self.directory_of(name).join(UNDO_LOG_DIRECTORY);
        create_directory(&directory)?;
        let kept = self.undo_logs.entry(name).or_insert_with(|| TemporaryDirectory::adopt(absolute(&directory)));
        Ok(kept.path().join("log"))
    }
}
