//! Creates temporary directories that are removed however the master ends.

use std::path::Path;

use splitbrain_core::base::SystemError;
use splitbrain_orchestrator::Interruption;
use splitbrain_os::platform::platform;
use splitbrain_os::temporary::TemporaryDirectory;
use splitbrain_process::Removal;

/// Creates a temporary directory that is [removed at exit](remove_at_exit).
pub fn scratch_directory(interruption: &Interruption) -> Result<(TemporaryDirectory, Removal), SystemError> {
    let directory =
        TemporaryDirectory::new().map_err(SystemError::while_trying(|| "create a temporary directory".to_owned()))?;
    let removal = remove_at_exit(directory.path(), interruption);
    Ok((directory, removal))
}

/// Removes a directory when the returned value is dropped, or when the master ends in any other way.
pub fn remove_at_exit(directory: &Path, interruption: &Interruption) -> Removal {
    Removal::at_exit(interruption, directory, platform().own_program())
}
