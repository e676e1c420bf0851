//! How the program of an image starts, and how a script's options combine with that. The rules are those of `docker run`.

use std::path::{Path, PathBuf};

use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};

const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The object `config` of an image. Any field may be missing or `null`.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ImageConfig {
    entrypoint: Option<Vec<String>>,
    cmd: Option<Vec<String>>,
    env: Option<Vec<String>>,
    working_dir: Option<String>,
    user: Option<String>,
    volumes: Option<serde_json::Map<String, serde_json::Value>>,
    stop_signal: Option<String>,
}

impl ImageConfig {
    /// Returns the command line. A `command` replaces `Cmd`, and an `entrypoint` replaces both `Entrypoint` and `Cmd`.
    #[must_use]
    pub fn command_line(&self, entrypoint: Option<&[String]>, command: &[String]) -> Vec<String> {
        let own_entrypoint = match self.entrypoint.as_deref() {
            // This is how a Dockerfile removes the entrypoint of its base.
            Some([only]) if only.is_empty() => &[],
            words => words.unwrap_or_default(),
        };
        match (entrypoint, command) {
            (Some(entrypoint), _) => [entrypoint, command].concat(),
            (None, []) => [own_entrypoint, self.cmd.as_deref().unwrap_or_default()].concat(),
            (None, _) => [own_entrypoint, command].concat(),
        }
    }

    /// Returns the environment variables. A later one overrides an earlier one.
    #[must_use]
    pub fn environment(&self, hostname: &str, home: &str) -> Vec<(String, String)> {
        let defaults = [("PATH", DEFAULT_PATH), ("HOSTNAME", hostname), ("HOME", home)];
        let own = self.env.iter().flatten().filter_map(|pair| pair.split_once('='));
        defaults.into_iter().chain(own).map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    /// Returns the absolute path of the working directory.
    #[must_use]
    pub fn working_directory(&self) -> PathBuf {
        Path::new("/").join(self.working_dir.as_deref().unwrap_or_default())
    }

    /// Returns the user, as `USER[:GROUP]`. It is empty for root.
    #[must_use]
    pub fn user(&self) -> &str {
        self.user.as_deref().unwrap_or_default()
    }

    /// Returns the signal that stops the program.
    ///
    /// # Errors
    /// The image names a real-time signal, or none that exists. The error is that name.
    pub fn stop_signal(&self) -> Result<Signal, String> {
        let Some(name) = self.stop_signal.as_deref().filter(|name| !name.is_empty()) else {
            return Ok(Signal::SIGTERM);
        };
        let signal = match name.parse::<i32>() {
            Ok(number) => Signal::try_from(number),
            Err(_) => format!("SIG{}", name.to_uppercase().trim_start_matches("SIG")).parse(),
        };
        signal.map_err(|_| name.to_owned())
    }

    /// Returns the paths of the declared volumes.
    pub fn volumes(&self) -> impl Iterator<Item = &String> {
        self.volumes.iter().flat_map(serde_json::Map::keys)
    }
}
