//! Finds the configuration and the layers of the image for this host, in an OCI layout or in the format of `docker save`.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use splitbrain_sys::arch::IMAGE_PLATFORM;

use crate::config::ImageConfig;
use crate::digest::{BlobDigest, DigestReader};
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
    platform: Option<OciPlatform>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct OciPlatform {
    os: String,
    architecture: String,
    /// The level of CPU that it needs, such as `v3`. The baseline is the first in alphabetical order.
    variant: String,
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
        format!("blobs/{}/{}", self.digest.algorithm_name(), self.digest.hex())
    }

    fn is_foreign(&self) -> bool {
        self.platform.is_some() && self.variant_for_host().is_none()
    }

    /// Returns the variant of CPU, if the descriptor names the platform of this host.
    fn variant_for_host(&self) -> Option<&str> {
        let OciPlatform { os, architecture, variant } = self.platform.as_ref()?;
        (format!("{os}/{architecture}") == IMAGE_PLATFORM).then_some(variant)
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
        let mut names = files.layers.unwrap_or_default();
        let digests = rootfs.diff_ids.unwrap_or_default();
        if platform == IMAGE_PLATFORM && names.len() != digests.len() {
            return Err(io::Error::other("its manifest and its configuration list different numbers of layers"));
        }
        // Docker 25.0.0 lists the layers in a wrong order. Its layers are uncompressed, so their names identify them.
        let named =
            |digest: &BlobDigest| names.iter().find(|name| digest_in_name(name).as_ref() == Some(digest)).cloned();
        if let Some(ordered) = digests.iter().map(named).collect() {
            names = ordered;
        }
        let layers = names.into_iter().zip(digests).map(|(file, content_digest)| ImageLayer { file, content_digest });
        Ok(Self { id, config: config.unwrap_or_default(), layers: layers.collect(), platform })
    }
}

fn list_images(source: &ImageSource) -> io::Result<Vec<ImageFiles>> {
    let mut images = if source.has(OCI_INDEX) { list_oci_images(source)? } else { Vec::new() };
    // Some versions of Docker leave an image without a tag out of the OCI index.
    if images.is_empty() && source.has(DOCKER_INDEX) {
        let (_, index): (_, serde_json::Value) = read_json(source, DOCKER_INDEX)?;
        if index.get("schemaVersion").is_some() {
            return Err(io::Error::other(
                "it has the format `dir:` of skopeo; convert it with `skopeo copy dir:DIRECTORY oci-archive:FILE`",
            ));
        }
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
    // Each comes with whether its index says that it is for another platform.
    let mut unread = vec![(OCI_INDEX.to_owned(), false)];
    for _ in 0..MAX_MANIFESTS {
        let Some((name, is_foreign)) = unread.pop() else { return Ok(images) };
        let (_, OciDocument { manifests, config, layers }) = read_json(source, &name)?;
        let mut manifests = manifests.unwrap_or_default();
        // An index also lists the platforms that were never pulled.
        manifests.retain(|manifest| source.has(&manifest.file()));
        // The top index may list unrelated images. Any other lists builds of one image.
        if name != OCI_INDEX {
            keep_baseline_variant(&mut manifests);
        }
        unread.extend(manifests.iter().map(|manifest| (manifest.file(), manifest.is_foreign())));
        if let Some(config) = config.filter(|config| !is_foreign || source.has(&config.file())) {
            let layers = layers.map(|layers| layers.iter().map(OciDescriptor::file).collect());
            images.push(ImageFiles { config: config.file(), layers });
        }
    }
    Err(io::Error::other(format!("it exceeds the limit of {MAX_MANIFESTS} manifests")))
}

/// Of the builds for this host, keeps the one that runs on most CPUs. A run then does not depend on the host's.
fn keep_baseline_variant(manifests: &mut Vec<OciDescriptor>) {
    let baseline = manifests.iter().filter_map(OciDescriptor::variant_for_host).min().map(str::to_owned);
    manifests.retain(|manifest| manifest.variant_for_host().is_none_or(|variant| Some(variant) == baseline.as_deref()));
}

fn read_json<T: DeserializeOwned>(source: &ImageSource, name: &str) -> io::Result<(BlobDigest, T)> {
    let read = || {
        let bytes = read_metadata(&mut source.file(name)?)?;
        if let Some(expected) = digest_in_name(name) {
            DigestReader::new(&mut bytes.as_slice(), &expected).verify()?;
        }
        Ok((BlobDigest::of(&bytes), serde_json::from_slice(&bytes)?))
    };
    read().map_err(in_file(name))
}
