//! Decides whether golden files are compared or written. In CI they are never written.

use std::ffi::OsString;

/// Whether golden files are compared or written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The output of runs is compared with golden files.
    Compare,
    /// Golden files that differ are written if the run passed. Only [`Mode::accept`] returns this mode.
    Accept(Permission),
}

/// Proof that golden files may be written. Only [`Mode::accept`] creates it, so that no caller can forget the check for
/// CI.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Permission(());

/// The error of accepting golden files in CI, where nobody reviews them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "refusing to write golden files in CI (the environment variable {0} is set); run --accept locally and review \
     the changes"
)]
pub struct InCi(&'static str);

/// The environment variables that CI systems set. Nearly all systems set the first, and Azure Pipelines the second.
pub(super) const CI_VARIABLES: [&str; 2] = ["CI", "TF_BUILD"];

impl Mode {
    /// Returns the mode that writes golden files.
    ///
    /// # Errors
    /// If this process runs in CI. That is decided as in the crate `insta`: `CI` is set, and not to `false`, `0` or
    /// nothing; or `CI` is not set, and `TF_BUILD` is.
    pub fn accept() -> Result<Self, InCi> {
        Self::accept_unless(CI_VARIABLES.map(std::env::var_os))
    }

    fn accept_unless([ci, azure]: [Option<OsString>; 2]) -> Result<Self, InCi> {
        let [ci_name, azure_name] = CI_VARIABLES;
        match ci {
            Some(value) if ["", "0", "false"].iter().all(|no| value != *no) => Err(InCi(ci_name)),
            None if azure.is_some() => Err(InCi(azure_name)),
            Some(_) | None => Ok(Self::Accept(Permission(()))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn in_ci_nothing_is_accepted() {
        let accept =
            |ci: Option<&str>, azure: Option<&str>| Mode::accept_unless([ci, azure].map(|set| set.map(Into::into)));
        let accepted = Ok(Mode::Accept(Permission(())));
        for no in [None, Some(""), Some("0"), Some("false")] {
            assert_eq!(accept(no, None), accepted);
        }
        assert_eq!(accept(Some("true"), None), Err(InCi("CI")));
        assert_eq!(accept(Some("1"), Some("True")), Err(InCi("CI")));
        assert_eq!(accept(None, Some("True")), Err(InCi("TF_BUILD")));
        assert_eq!(accept(Some("false"), Some("True")), accepted);
    }
}
