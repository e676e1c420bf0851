//! Combines a container image with the options of its `run` line.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::{fs, io};

use nix::sys::signal::Signal;
use splitbrain_container::{EmulatedMounts, FOLDER_OF_NODES, ImageMounts, RawPath};
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::node_options::UserIds;
use splitbrain_image::{ImageAccount, ImageCache, UnpackedImage};
use splitbrain_orchestrator::ImageSpec;
use splitbrain_os::features::HostFeature;
use splitbrain_os::rooted_path::resolve_in;
use splitbrain_os::temporary::{create_private_directory, keep_directory};

use crate::private_directories::ImageRoots;
use crate::process::Processes;

/// The limits of one source in `volumes`. Each server of each run gets a copy.
const MAX_COPIED_ENTRIES: usize = 100_000;
const MAX_COPIED_BYTES: u64 = 1 << 30;
/// What a node finds at these paths comes neither from its image nor from a volume.
const PROVIDED_PATHS: [&str; 11] = [
    "/dev",
    "/etc/gai.conf",
    "/etc/hostname",
    "/etc/hosts",
    "/etc/machine-id",
    "/etc/mtab",
    "/etc/nsswitch.conf",
    "/etc/resolv.conf",
    "/proc",
    "/sys",
    FOLDER_OF_NODES,
];

/// How a server starts in its image.
pub(super) struct ImageStart {
    pub words: Vec<String>,
    pub environment: Vec<(String, String)>,
    pub user_ids: UserIds,
    pub mounts: ImageMounts,
    pub stop_signal: Result<Signal, String>,
}

impl Processes {
    /// Unpacks the image of a server if necessary. `command` is that of the `run` line.
    pub(super) fn prepare_image(
        &mut self,
        name: NodeName,
        spec: &ImageSpec,
        command: &[String],
    ) -> Result<ImageStart, SystemError> {
        let start = self.open_image(&spec.file).and_then(|image| self.image_start(name, spec, command, &image));
        start.map_err(SystemError::while_trying(|| format!("use the image `{}`", spec.file)))
    }

    fn open_image(&self, file: &str) -> io::Result<Rc<UnpackedImage>> {
        if let Some(image) = self.context.images.borrow().get(file) {
            return Ok(Rc::clone(image));
        }
        if let Some(why) = HostFeature::Images.explanation(&self.context.executable) {
            return Err(io::Error::other(why));
        }
        let image = Rc::new(ImageCache::of_user()?.open(file.as_ref(), &|| self.context.interruption.happened())?);
        self.context.images.borrow_mut().insert(file.to_owned(), Rc::clone(&image));
        Ok(image)
    }

    fn image_start(
        &mut self,
        name: NodeName,
        spec: &ImageSpec,
        command: &[String],
        image: &UnpackedImage,
    ) -> io::Result<ImageStart> {
        let data = self.data_as_seen_by(name);
        let fill_in = |words: &[String]| -> Vec<_> {
            words.iter().map(|word| self.hosts.fill_in_at_start(word, name, &data)).collect()
        };
        let entrypoint = spec.entrypoint.as_deref().map(fill_in);
        let words = image.config.command_line(entrypoint.as_deref(), &fill_in(command));
        if words.is_empty() {
            return Err(io::Error::other("it has no command; give one, as in `run \"/bin/server\" image=FILE`"));
        }
        let user = spec.user.as_ref().map(|user| self.hosts.fill_in_at_start(user, name, &data));
        let account = ImageAccount::find(&image.root, user.as_deref().unwrap_or(image.config.user()))?;
        let environment = image.config.environment(&self.hosts.services.name_of(name), &account.home);
        let mounts = self.image_mounts(name, spec, image)?;
        Ok(ImageStart { words, environment, user_ids: account.ids, mounts, stop_signal: image.config.stop_signal() })
    }

    fn image_mounts(&mut self, name: NodeName, spec: &ImageSpec, image: &UnpackedImage) -> io::Result<ImageMounts> {
        let seen_data = self.data_as_seen_by(name);
        let fill_in = |word: &String| PathBuf::from(self.hosts.fill_in_at_start(word, name, &seen_data));
        let nodes = self.nodes.canonicalize()?;
        let mut copies = Vec::new();
        for (source, path) in &spec.copies {
            let source = fill_in(source);
            let source = checked_source(&source, &nodes).map_err(|error| {
                io::Error::other(format!("cannot copy `{}`, which `volumes` names: {error}", source.display()))
            })?;
            copies.push((RawPath::from(source), RawPath::from(checked_path(image, &fill_in(path))?)));
        }
        // A directory must not replace a file that was copied into it.
        copies.sort_by_key(|(_, path)| path.iter().count());
        let (inner_volumes, volumes) = volumes_of(image, &Vec::from_iter(spec.volumes.iter().map(fill_in)))?;
        let working_directory = spec.directory.as_ref().map_or_else(|| image.config.working_directory(), fill_in);
        if is_provided(&working_directory) && working_directory != Path::new(&seen_data) {
            let path = working_directory.display();
            return Err(io::Error::other(format!(
                "`{path}` cannot be the working directory, because splitbrain provides it"
            )));
        }
        let working_directory = working_directory.into();
        let data = self.data_of(name).canonicalize()?.into();

        let scratch = self.directory_of(name).canonicalize()?.join(EmulatedMounts::DIRECTORY);
        create_private_directory(&scratch)?;
        let roots = self.image_roots.entry(name).or_insert_with(|| ImageRoots::new(scratch.clone()));
        let root = RawPath::from(&image.root);
        let mounts =
            ImageMounts { root, scratch: scratch.into(), data, volumes, inner_volumes, copies, working_directory };
        if let Some(path) = roots.covered_copy(&mounts) {
            return Err(io::Error::other(format!(
                "`{}` is in a volume that exists already, so nothing can be copied there; choose a path outside it",
                path.display()
            )));
        }
        Ok(roots.with_own_scratch(mounts))
    }
}

/// Returns the declared and the added volumes: those inside another, and the outermost.
fn volumes_of(image: &UnpackedImage, added: &[PathBuf]) -> io::Result<(Vec<RawPath>, Vec<RawPath>)> {
    // Images for systemd declare `/sys/fs/cgroup`, which stores nothing.
    let declared = image.config.volumes().map(Path::new).filter(|path| !is_provided(path));
    let all = declared.chain(added.iter().map(PathBuf::as_path)).map(|path| checked_path(image, path));
    let all = all.collect::<io::Result<BTreeSet<_>>>()?;
    let is_inner = |path: &RawPath| path.ancestors().skip(1).any(|outer| all.contains(outer));
    Ok(all.iter().map(RawPath::from).partition(is_inner))
}

fn is_provided(path: &Path) -> bool {
    PROVIDED_PATHS.iter().any(|provided| path.starts_with(provided))
}

/// Returns the path of a volume or a copy without symbolic links.
fn checked_path(image: &UnpackedImage, path: &Path) -> io::Result<PathBuf> {
    let on_host = resolve_in(&image.root, path)?;
    let resolved = Path::new("/").join(on_host.strip_prefix(&image.root).expect("it was resolved in that"));
    if resolved.parent().is_none() || is_provided(&resolved) {
        return Err(io::Error::other(format!(
            "`{}` cannot be a volume, because splitbrain provides it",
            path.display()
        )));
    }
    Ok(resolved)
}

/// Returns the absolute path of a file or directory that can be copied completely.
fn checked_source(source: &Path, nodes: &Path) -> io::Result<PathBuf> {
    let source = source
        .canonicalize()
        .map_err(|error| io::Error::other(format!("{error}; for an empty volume, write only its path in the image")))?;
    if nodes.starts_with(&source) {
        return Err(io::Error::other("it contains the run directory; name a subdirectory, or move TMPDIR or --out"));
    }
    if keep_directory().canonicalize().is_ok_and(|kept| kept.starts_with(&source)) {
        return Err(io::Error::other(
            "it contains the records of earlier runs; name a subdirectory, or move SPLITBRAIN_KEEP_DIR",
        ));
    }
    let mut bytes = 0;
    let mut unvisited = vec![source.clone()];
    for _ in 0..=MAX_COPIED_ENTRIES {
        let Some(path) = unvisited.pop() else { return Ok(source) };
        let unreadable = |error| io::Error::other(format!("{}: {error}", path.display()));
        let file = path.symlink_metadata().map_err(unreadable)?;
        if file.is_dir() {
            unvisited.extend(fs::read_dir(&path).map_err(unreadable)?.flatten().map(|entry| entry.path()));
        } else if file.is_file() {
            fs::File::open(&path).map_err(unreadable)?;
            bytes += file.len();
        } else if !file.is_symlink() {
            return Err(io::Error::other(format!("{} is a socket, a pipe or a device", path.display())));
        }
        if bytes > MAX_COPIED_BYTES {
            break;
        }
    }
    let gibibytes = MAX_COPIED_BYTES >> 30;
    Err(io::Error::other(format!(
        "it has more than {MAX_COPIED_ENTRIES} files or {gibibytes} GiB; build it into the image"
    )))
}
