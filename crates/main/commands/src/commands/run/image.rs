//! The options of `run` for container images, and their errors.

use splitbrain_orchestrator::ImageSpec;
use splitbrain_script::{Diagnostic, SourceSpan};

use crate::commands::run::RunProgram;
use crate::placeholders::check_placeholder_spelling;

impl RunProgram {
    pub(super) fn image_spec(&self) -> Option<ImageSpec> {
        let mut spec = ImageSpec {
            file: self.image.clone()?,
            entrypoint: self.entrypoint.clone(),
            user: self.user.clone(),
            directory: self.folder.clone(),
            ..ImageSpec::default()
        };
        for volume in self.volumes.iter().flatten() {
            match volume.rsplit_once(':') {
                Some((source, path)) => spec.copies.push((source.to_owned(), path.to_owned())),
                None => spec.volumes.push(volume.clone()),
            }
        }
        Some(spec)
    }

    /// Returns the first error in these options.
    pub(super) fn check_image(&self, place: SourceSpan) -> Option<Diagnostic> {
        let Some(spec) = self.image_spec() else { return self.check_without_image(place) };
        if self.share.is_some() {
            let error = Diagnostic::new("`share` cannot be combined with `image`", place).label("in this command");
            return Some(error.help("a server in an image sees none of your files; copy them in with `volumes`"));
        }
        if let Some(folder) = self.folder.as_ref().filter(|it| !it.starts_with('/') && *it != "{data}") {
            let text = format!("with `image`, `folder` must be an absolute path in the image, but it is `{folder}`");
            let help = "to run your own files, copy them into the image: `volumes=\"src:/app\" folder=/app`";
            return Some(Diagnostic::new(text, place).label("in this command").help(help));
        }
        for volume in self.volumes.iter().flatten() {
            if let Some(help) = volume_error(volume) {
                let text = format!("invalid entry `{volume}` in `volumes`");
                return Some(Diagnostic::new(text, place).label("in this command").help(help));
            }
        }
        check_placeholder_spelling(spec.templates(), place)
    }

    fn check_without_image(&self, place: SourceSpan) -> Option<Diagnostic> {
        if self.command.is_empty() {
            let label = "expected a program and its arguments, or the option `image`";
            return Some(Diagnostic::new("the quoted command is empty", place).label(label));
        }
        let options = [("entrypoint", &self.entrypoint), ("volumes", &self.volumes)];
        let (key, _) = options.into_iter().find(|(_, value)| value.is_some())?;
        Some(
            Diagnostic::new(format!("the option `{key}` requires `image`"), place).label("this command names no image"),
        )
    }
}

/// Returns the advice for an invalid entry of `volumes`.
fn volume_error(volume: &str) -> Option<&'static str> {
    let path = volume.rsplit(':').next().unwrap_or_default();
    if ["ro", "rw", "z", "Z"].contains(&path) {
        Some("remove the mode; a node gets a copy, so your files never change")
    } else if volume.starts_with("{data}") {
        Some("write only the path in the image, such as `/var/lib/db`; that makes it a volume in `{data}`")
    } else if !path.starts_with('/') || volume.starts_with(':') {
        Some("write `SOURCE:PATH` to copy a file or directory, or `PATH` for a volume; PATH begins with `/`")
    } else {
        None
    }
}
