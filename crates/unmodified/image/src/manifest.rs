//! Finds the configuration and the layers of the image for this host, in an OCI layout or in the format of `docker save`.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use splitbrain_sys::arch::IMAGE_PLATFORM;

use crate::config::ImageConfig;
use crate::digest::BlobDigest;
use crate::limits::read_metadata;
use crate::source::{ImageSource, in_file};

const OCI_INDEX: &str = "index.json";
const DOCKER_INDEX: &str = "manifest.json";
/// Indexes can refer to each other.
const MAX_MANIFESTS: usize = 1_000;

/// The image that a source has for this host.
pub struct ImageManifest {
    /// The digest of the configuration, which covers the content of all layers.
    pub id: BlobDigest,
    pub config: ImageConfig,
    pub layers: Vec<ImageLayer>,
    platform: String,
}

pub struct ImageLayer {
    pub file: String,
    /// The digest of the file without compression.
    pub content_digest: BlobDigest,
}

/// The files of one image, as `manifest.json` lists them.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ImageFiles {
    config: String,
    layers: Option<Vec<String>>,
}

/// An index, which has `manifests`, or a manifest.
#[derive(Deserialize)]
struct OciDocument {
    manifests: Option<Vec<OciDescriptor>>,
    config: Option<OciDescriptor>,
    layers: Option<Vec<OciDescriptor>>,
}

#[derive(Deserialize)]
struct OciDescriptor {
    digest: BlobDigest,
}

/// Attestations and other artifacts lack some fields, and so match no host.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ConfigFile {
    os: String,
    architecture: String,
    config: Option<ImageConfig>,
    rootfs: LayerDigests,
}

#[derive(Default, Deserialize)]
struct LayerDigests {
    diff_ids: Option<Vec<BlobDigest>>,
}

impl OciDescriptor {
    fn file(&self) -> String {
        format!("blobs/sha256/{}", self.digest.hex())
    }
}

/// Returns whether a directory describes an image, and is not a root file system itself.
pub fn is_layout(directory: &Path) -> bool {
    let has = |name| directory.join(name).exists();
    // The root of a web application may have files with the names of both indexes.
    has("oci-layout") || has(OCI_INDEX) && has("blobs") || has(DOCKER_INDEX) && !has("etc")
}

/// Returns the digest after which a file is named, if it is.
pub fn digest_in_name(file: &str) -> Option<BlobDigest> {
    let name = file.rsplit(['/', ':']).next()?;
    BlobDigest::from_hex(name.trim_end_matches(".json"))
}

impl ImageManifest {
    pub fn find(source: &ImageSource) -> io::Result<Self> {
        let mut matching: Vec<Self> = Vec::new();
        let mut other_platforms = BTreeSet::new();
        for files in list_images(source)? {
            let image = Self::read(source, files)?;
            if image.platform != IMAGE_PLATFORM {
                other_platforms.insert(image.platform.escape_debug().to_string());
            } else if matching.iter().all(|known| known.id != image.id) {
                matching.push(image);
            }
        }
        let problem = match matching.len() {
            1 => return Ok(matching.remove(0)),
            0 if other_platforms.is_empty() => {
                "it is truncated or empty, and has no manifest; save it again".to_owned()
            }
            0 => format!(
                "it is for another architecture or system ({}); build or pull it with `--platform {IMAGE_PLATFORM}`",
                Vec::from_iter(other_platforms).join(", ")
            ),
            count => format!("it has {count} images; save only one, as in `docker save -o FILE NAME:TAG`"),
        };
        Err(io::Error::other(problem))
    }

    fn read(source: &ImageSource, files: ImageFiles) -> io::Result<Self> {
        let (id, ConfigFile { os, architecture, config, rootfs }) = read_json(source, &files.config)?;
        let platform = format!("{os}/{architecture}");
        let names = files.layers.unwrap_or_default();
        let digests = rootfs.diff_ids.unwrap_or_default();
        if platform == IMAGE_PLATFORM && names.len() != digests.len() {
            return Err(io::Error::other("its manifest and its configuration list different numbers of layers"));
        }
        let layers = names.into_iter().zip(digests).map(|(file, content_digest)| ImageLayer { file, content_digest });
        Ok(Self { id, config: config.unwrap_or_default(), layers: layers.collect(), platform })
    }
}

fn list_images(source: &ImageSource) -> io::Result<Vec<ImageFiles>> {
    let mut images = if source.has(OCI_INDEX) { list_oci_images(source)? } else { Vec::new() };
    // Some versions of Docker leave an image without a tag out of the OCI index.
    if images.is_empty() && source.has(DOCKER_INDEX) {
        (_, images) = read_json(source, DOCKER_INDEX)?;
    } else if !source.has(OCI_INDEX) {
        return Err(io::Error::other(format!(
            "it has neither {DOCKER_INDEX} nor {OCI_INDEX}, so it is truncated or not from `docker save`; for a root \
             file system, as from `docker export`, extract it and name the directory"
        )));
    }
    Ok(images)
}

fn list_oci_images(source: &ImageSource) -> io::Result<Vec<ImageFiles>> {
    let mut images = Vec::new();
    let mut unread = vec![OCI_INDEX.to_owned()];
    for _ in 0..MAX_MANIFESTS {
        let Some(name) = unread.pop() else { return Ok(images) };
        let (_, OciDocument { manifests, config, layers }) = read_json(source, &name)?;
        // An index also lists the platforms that were never pulled.
        unread.extend(manifests.iter().flatten().map(OciDescriptor::file).filter(|file| source.has(file)));
        if let Some(config) = config {
            let layers = layers.map(|layers| layers.iter().map(OciDescriptor::file).collect());
            images.push(ImageFiles { config: config.file(), layers });
        }
    }
    Err(io::Error::other(format!("it exceeds the limit of {MAX_MANIFESTS} manifests")))
}

fn read_json<T: DeserializeOwned>(source: &ImageSource, name: &str) -> io::Result<(BlobDigest, T)> {
    let read = || {
        let bytes = read_metadata(&mut source.file(name)?)?;
        let digest = BlobDigest::of(&bytes);
        if let Some(expected) = digest_in_name(name) {
            digest.expect(&expected)?;
        }
        Ok((digest, serde_json::from_slice(&bytes)?))
    };
    read().map_err(in_file(name))
}
