//! Unpacks images that the tests assemble entry by entry.

use std::fs;
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha512};
use splitbrain_core::base::Draw;
use splitbrain_os::temporary::TemporaryDirectory;
use splitbrain_sys::arch::IMAGE_PLATFORM;
use tar::{Builder, EntryType, Header};

use crate::digest::BlobDigest;
use crate::{ImageAccount, ImageCache, UnpackedImage};

/// Packs entries such as `directory/`, `file:content`, `symlink>target` and `hardlink=target`.
fn layer(entries: &str) -> Vec<u8> {
    let mut archive = Builder::new(Vec::new());
    for entry in entries.split_whitespace() {
        let (name, rest) = entry.split_once([':', '>', '=']).unwrap_or((entry, ""));
        let (kind, content) = match entry.as_bytes().get(name.len()) {
            Some(b'>') => (EntryType::Symlink, ""),
            Some(b'=') => (EntryType::Link, ""),
            None if name.ends_with('/') => (EntryType::Directory, ""),
            _ => (EntryType::Regular, rest),
        };
        let mut header = header(name, kind, content.len() as u64);
        header.set_link_name_literal(if content.is_empty() { rest } else { "" }).unwrap();
        header.set_cksum();
        archive.append(&header, content.as_bytes()).unwrap();
    }
    archive.into_inner().unwrap()
}

fn header(name: &str, kind: EntryType, size: u64) -> Header {
    let mut header = Header::new_gnu();
    // `set_path` refuses the paths that matter here.
    header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
    header.set_entry_type(kind);
    header.set_mode(0o555);
    header.set_size(size);
    header.set_cksum();
    header
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut packed = Vec::new();
    flate2::read::GzEncoder::new(bytes, flate2::Compression::fast()).read_to_end(&mut packed).unwrap();
    packed
}

fn chunked_zstd(bytes: &[u8]) -> Vec<u8> {
    let skippable = b"\x50\x2a\x4d\x18\x01\0\0\0x".to_vec();
    bytes
        .chunks(700)
        .flat_map(|chunk| [compress_to_vec(chunk, CompressionLevel::Fastest), skippable.clone()].concat())
        .collect()
}

/// A cache, and an OCI layout next to it.
struct Fixture(TemporaryDirectory);

impl Fixture {
    fn new() -> Self {
        let fixture = Self(TemporaryDirectory::new().unwrap());
        for name in ["cache", "layout/blobs/sha256"] {
            fs::create_dir_all(fixture.path(name)).unwrap();
        }
        fixture
    }

    fn with_layers(layers: &[Vec<u8>]) -> Self {
        let fixture = Self::new();
        fixture.index(&[fixture.manifest(IMAGE_PLATFORM, layers, <[u8]>::to_vec)]);
        fixture
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn blob(&self, bytes: &[u8]) -> Value {
        let digest = BlobDigest::of(bytes);
        fs::write(self.path("layout/blobs/sha256").join(digest.hex()), bytes).unwrap();
        json!({"digest": format!("sha256:{}", digest.hex())})
    }

    fn manifest(&self, platform: &str, layers: &[Vec<u8>], compress: fn(&[u8]) -> Vec<u8>) -> Value {
        let (os, architecture) = platform.split_once('/').unwrap();
        let ids: Vec<_> = layers.iter().map(|layer| format!("sha256:{}", BlobDigest::of(layer).hex())).collect();
        let config = json!({"os": os, "architecture": architecture, "rootfs": {"diff_ids": ids}});
        let layers: Vec<_> = layers.iter().map(|layer| self.blob(&compress(layer))).collect();
        self.blob(json!({"config": self.blob(config.to_string().as_bytes()), "layers": layers}).to_string().as_bytes())
    }

    fn index(&self, manifests: &[Value]) {
        let nested = self.blob(json!({"manifests": manifests}).to_string().as_bytes());
        fs::write(self.path("layout/index.json"), json!({"manifests": [nested]}).to_string()).unwrap();
    }

    fn archive(&self) -> Vec<u8> {
        let mut archive = Builder::new(Vec::new());
        archive.append_dir_all(".", self.path("layout")).unwrap();
        archive.into_inner().unwrap()
    }

    fn open(&self, name: &str) -> io::Result<UnpackedImage> {
        ImageCache { directory: self.path("cache") }.open(&self.path(name), &|| false)
    }

    fn open_archive(&self, bytes: &[u8]) -> io::Result<UnpackedImage> {
        let name = BlobDigest::of(bytes);
        fs::write(self.path(name.hex()), bytes).unwrap();
        self.open(name.hex())
    }
}

/// Describes a tree in the notation of [`layer`].
fn listing(root: &Path) -> String {
    let mut lines = Vec::new();
    let mut unread = vec![root.to_owned()];
    while let Some(directory) = unread.pop() {
        for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
            let name = path.strip_prefix(root).unwrap().display();
            if let Ok(target) = fs::read_link(&path) {
                lines.push(format!("{name}>{}", target.display()));
            } else if path.is_dir() {
                lines.push(format!("{name}/"));
                unread.push(path);
            } else {
                lines.push(format!("{name}:{}", fs::read_to_string(&path).unwrap()));
            }
        }
    }
    lines.sort();
    lines.join(" ")
}

#[test]
fn layers_apply_as_the_specification_says() {
    for (layers, expected) in [
        ("a:1 b:2 | .wh.a", "b:2"),
        ("d/ d/a:1 | .wh.d .wh.missing", ""),
        ("a:1 | a:2 .wh.a", "a:2"),
        ("d/ d/a:1 | d/.wh..wh..opq d/b:2", "d/ d/b:2"),
        ("d/e/a:1 | d/e/b:2 d/.wh..wh..opq", "d/ d/e/ d/e/b:2"),
        ("d/ d/a:1 f:2 | d:3 f/", "d:3 f/"),
        ("a:1 b=a | a:2", "a:2 b:1"),
        ("a:1 l>a | l:2", "a:1 l:2"),
        ("d/a:1 l>d | .wh.l", "d/ d/a:1"),
        ("./ /d/ l>/d u>../.. | l/a:1 u/b:2", "b:2 d/ d/a:1 l>/d u>../.."),
    ] {
        let fixture = Fixture::with_layers(&Vec::from_iter(layers.split('|').map(layer)));
        assert_eq!(listing(&fixture.open("layout").unwrap().root), expected, "{layers}");
    }
}

#[test]
fn an_old_archive_marks_a_directory_only_by_its_slash() {
    let mut directory = header("d/", EntryType::Regular, 0);
    directory.as_old_mut().linkflag = [0];
    directory.set_cksum();
    let fixture = Fixture::with_layers(&[layer("d/a:1"), [directory.as_bytes(), &layer("d/b:2")[..]].concat()]);
    assert_eq!(listing(&fixture.open("layout").unwrap().root), "d/ d/a:1 d/b:2");
}

#[test]
fn sha512_digests_are_verified() {
    let fixture = Fixture::new();
    let blobs = fixture.path("layout/blobs/sha512");
    fs::create_dir(&blobs).unwrap();
    let hex = |bytes: &[u8]| const_hex::encode(Sha512::digest(bytes));
    let blob = |bytes: &[u8]| {
        fs::write(blobs.join(hex(bytes)), bytes).unwrap();
        json!({"digest": format!("sha512:{}", hex(bytes))})
    };
    let content = layer("a:1");
    let (os, architecture) = IMAGE_PLATFORM.split_once('/').unwrap();
    for id in [BlobDigest::of(&content).to_string(), format!("sha512:{}", hex(&content))] {
        let config = json!({"os": os, "architecture": architecture, "rootfs": {"diff_ids": [id]}});
        let manifest = json!({"config": blob(config.to_string().as_bytes()), "layers": [blob(&gzip(&content))]});
        fixture.index(&[blob(manifest.to_string().as_bytes())]);
        assert_eq!(listing(&fixture.open_archive(&fixture.archive()).unwrap().root), "a:1");
    }
    fs::write(blobs.join(hex(&gzip(&content))), gzip(&layer("a:2"))).unwrap();
    assert!(fixture.open("layout").unwrap_err().to_string().contains("wrong digest: expected sha512:"));
    assert!(BlobDigest::try_from(format!("sha256:{}", hex(&content))).is_err());
}

#[test]
fn random_entries_change_nothing_outside_the_root() {
    let fixture = Fixture::new();
    let outside = fixture.path("outside");
    fs::create_dir_all(outside.join("a")).unwrap();
    fs::write(outside.join("b"), "kept").unwrap();
    let state = || ["", "a", "b"].map(|name| outside.join(name).metadata().map(|it| (it.mode(), it.nlink())).unwrap());
    let before = state();
    let names = ["a", "b", "a", "a/a", "a/b", "b/a", "a/.wh.b", "a/.wh..wh..opq"];
    let kinds =
        ["/", "/", ":x", ">../../../outside", ">../../../outside/b", &format!(">{}", outside.display()), "=a/b"];
    let mut unpacked = 0;
    for seed in 0..60 {
        let pick = |index: u64, from: &[&str]| {
            from[Draw::of(seed).numbered(index).below(from.len() as u64) as usize].to_owned()
        };
        let layers: Vec<_> = (0..4).map(|index| layer(&(pick(index, &names) + &pick(index + 9, &kinds)))).collect();
        fixture.index(&[fixture.manifest(IMAGE_PLATFORM, &layers, <[u8]>::to_vec)]);
        unpacked += usize::from(fixture.open("layout").is_ok());
        assert_eq!((listing(&outside).as_str(), state()), ("a/ b:kept", before), "seed {seed}");
    }
    assert!(unpacked >= 15, "{unpacked}");
}

#[test]
fn all_forms_of_an_image_share_one_directory_also_in_parallel() {
    let fixture = Fixture::new();
    let mut roots = Vec::new();
    for compress in [chunked_zstd, gzip, <[u8]>::to_vec] {
        let foreign = fixture.manifest("linux/s390x", &[layer("a:2")], compress);
        fixture.index(&[foreign, fixture.manifest(IMAGE_PLATFORM, &[layer("a:1")], compress)]);
        std::thread::scope(|scope| {
            let threads = [(); 4].map(|()| scope.spawn(|| fixture.open("layout").unwrap().root));
            roots.extend(threads.map(|thread| thread.join().unwrap()));
        });
        roots.push(fixture.open_archive(&compress(&fixture.archive())).unwrap().root);
    }
    roots.dedup();
    assert_eq!(roots.iter().map(|root| listing(root)).collect::<Vec<_>>(), ["a:1"]);
}

#[test]
fn a_bad_image_is_refused_with_its_reason() {
    let check = |result: io::Result<UnpackedImage>, reason: &str| {
        let error = result.unwrap_err().to_string();
        assert!(error.contains(reason), "{reason}: {error}");
    };
    for (layer, reason) in [
        (layer("../a:1"), "`../a`: this entry leads out"),
        (layer("a=../../lock"), "leads out"),
        (layer(".wh..."), "names no file"),
        (layer("a>a a/b:1"), "symbolic links"),
        (header("a", EntryType::Regular, 17 << 30).as_bytes().to_vec(), "limit of 16 GiB"),
        (header("a", EntryType::Regular, 9).as_bytes().to_vec(), "truncated"),
    ] {
        let fixture = Fixture::with_layers(&[layer]);
        check(fixture.open("layout"), reason);
        assert_eq!(listing(&fixture.path("cache")), "lock:");
    }
    // The cache has the intact image, and must not hide the damage.
    let fixture = Fixture::with_layers(&[layer("a:@")]);
    let archive = fixture.archive();
    fixture.open_archive(&archive).unwrap();
    let changed: Vec<_> = archive.iter().map(|byte| if *byte == b'@' { b'!' } else { *byte }).collect();
    check(fixture.open_archive(&changed), "wrong digest");
    for length in (600..archive.len() - 2_000).step_by(499) {
        check(fixture.open_archive(&archive[..length]), "truncated");
    }
    check(fixture.open_archive(b"FROM scratch"), "not a tar archive");
    check(fixture.open("redis:7"), "does not pull");
    fixture.index(&[fixture.manifest("linux/s390x", &[], gzip)]);
    check(fixture.open("layout"), "another architecture or system (linux/s390x)");
    fixture.index(&["a:1", "a:2"].map(|entry| fixture.manifest(IMAGE_PLATFORM, &[layer(entry)], gzip)));
    check(fixture.open("layout"), "it has 2 images");
    fs::remove_file(fixture.path("layout/index.json")).unwrap();
    fs::write(fixture.path("layout/manifest.json"), r#"{"schemaVersion": 2}"#).unwrap();
    check(fixture.open("layout"), "skopeo copy dir:");
}

#[test]
fn a_layer_may_lack_its_padding_but_no_content() {
    let whole = layer("a:1 b:234");
    for length in 1_537..1_545 {
        let fixture = Fixture::with_layers(&[whole[..length].to_vec()]);
        let files = fixture.open("layout").ok().map(|image| listing(&image.root));
        assert_eq!(files.as_deref(), (length >= 1_539).then_some("a:1 b:234"), "{length}");
    }
}

#[test]
fn of_the_builds_of_one_image_the_baseline_of_this_host_runs() {
    let fixture = Fixture::new();
    let build = |platform: &str, variant: &str, entry| {
        let (os, architecture) = platform.split_once('/').unwrap();
        let mut manifest = fixture.manifest(platform, &[layer(entry)], gzip);
        manifest["platform"] = json!({"os": os, "architecture": architecture, "variant": variant});
        manifest
    };
    let mut without_config =
        fixture.blob(json!({"config": {"digest": format!("sha256:{:064}", 0)}}).to_string().as_bytes());
    without_config["platform"] = json!({"os": "linux", "architecture": "s390x"});
    fixture.index(&[build(IMAGE_PLATFORM, "v3", "a:3"), without_config, build(IMAGE_PLATFORM, "", "a:1")]);
    assert_eq!(listing(&fixture.open("layout").unwrap().root), "a:1");
}

#[test]
fn the_configuration_orders_uncompressed_layers() {
    let fixture = Fixture::new();
    let ordered = fixture.manifest(IMAGE_PLATFORM, &[layer("a:1"), layer("a:2")], <[u8]>::to_vec);
    let file = fixture.path("layout/blobs/sha256").join(&ordered["digest"].as_str().unwrap()["sha256:".len()..]);
    let mut manifest: Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
    manifest["layers"].as_array_mut().unwrap().reverse();
    fixture.index(&[fixture.blob(manifest.to_string().as_bytes())]);
    assert_eq!(listing(&fixture.open("layout").unwrap().root), "a:2");
}

#[test]
fn an_image_that_an_earlier_version_has_unpacked_gets_its_stop_signal() {
    let fixture = Fixture::with_layers(&[layer("a:1")]);
    let root = fixture.open("layout").unwrap().root;
    let config = root.with_file_name("config.json");
    fs::write(&config, r#"{"Cmd": null}"#).unwrap();
    let inode = root.metadata().unwrap().ino();
    assert_eq!(fixture.open("layout").unwrap().root.metadata().unwrap().ino(), inode);
    assert!(fs::read_to_string(config).unwrap().contains("StopSignal"));
}

#[test]
fn a_stop_signal_has_the_forms_of_docker() {
    let signal = |name: &str| {
        let config: crate::config::ImageConfig = serde_json::from_value(json!({"StopSignal": name})).unwrap();
        config.stop_signal().map(|signal| signal.as_str())
    };
    for name in ["SIGQUIT", "quit", "3"] {
        assert_eq!(signal(name), Ok("SIGQUIT"));
    }
    assert_eq!(signal(""), Ok("SIGTERM"));
    assert_eq!(signal("SIGRTMIN+3"), Err("SIGRTMIN+3".to_owned()));
}

#[test]
fn only_an_unused_image_is_removed() {
    let fixture = Fixture::new();
    let add = |entry| {
        fixture.index(&[fixture.manifest(IMAGE_PLATFORM, &[layer(entry)], gzip)]);
        fixture.open("layout").unwrap().root
    };
    let [old, recent] = ["a/", "b/"].map(add);
    fs::File::open(old.parent().unwrap()).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    add("c/");
    assert_eq!([old.exists(), recent.exists()], [false, true]);
}

#[test]
fn users_resolve_as_in_docker() {
    let fixture =
        Fixture::with_layers(&[layer("etc/passwd>/users users:app:x:70:71::/home:sh etc/group:extra:x:80:b,app")]);
    let root = fixture.open("layout").unwrap().root;
    let find =
        |user| ImageAccount::find(&root, user).map(|it| format!("{} {:?} {}", it.ids.uid, it.ids.groups, it.home));
    for (user, expected) in
        [("", "0 [0] /"), ("70", "70 [71, 80] /home"), ("app:extra", "70 [80] /home"), ("5", "5 [0] /")]
    {
        assert_eq!(find(user).unwrap(), expected);
    }
    assert!(find("app:other").unwrap_err().to_string().contains("no group `other`"));
}
