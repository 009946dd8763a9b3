//! Gets images that are built here byte by byte, well-formed and not.

use std::fs;
use std::io::Write;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tar::{Builder, EntryType, Header};

use crate::digest::Digest;
use crate::storage::{LAYERS, USED};
use crate::{Cache, Download, Image, evict_unused};

/// A layer from lines such as `file PATH TEXT`, `dir PATH OWNER`, `link PATH TARGET` and `hard PATH TARGET`.
fn layer(lines: &[&str]) -> Vec<u8> {
    let mut archive = Builder::new(Vec::new());
    for line in lines {
        let [kind, path, rest] = line.splitn(3, ' ').chain([""]).take(3).collect::<Vec<_>>()[..] else {
            panic!()
        };
        let (mut header, text) = (Header::new_gnu(), if kind == "file" { rest } else { "" });
        // The crate's own setters refuse the names that these tests are about.
        header.as_old_mut().name[..path.len()].copy_from_slice(path.as_bytes());
        header.set_entry_type(match kind {
            "file" => EntryType::Regular,
            "dir" => EntryType::Directory,
            "link" => EntryType::Symlink,
            "hard" => EntryType::Link,
            _ => EntryType::Char,
        });
        if ["link", "hard"].contains(&kind) {
            header.set_link_name_literal(rest).unwrap();
        }
        header.set_uid(rest.parse().unwrap_or(0));
        header.set_gid(rest.parse().unwrap_or(0));
        header.set_mode(0o4111);
        header.set_size(text.len() as u64);
        header.set_cksum();
        archive.append(&header, text.as_bytes()).unwrap();
    }
    archive.into_inner().unwrap()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn configuration(layers: &[Vec<u8>], settings: &Value) -> Value {
    let digests: Vec<String> = layers.iter().map(|layer| Digest::of(layer).to_string()).collect();
    let architecture = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
    json!({ "os": "linux", "architecture": architecture, "config": settings, "rootfs": { "diff_ids": digests } })
}

/// An archive as `docker save` writes it.
fn saved(layers: &[Vec<u8>], configuration: &Value) -> Vec<u8> {
    let configuration = configuration.to_string().into_bytes();
    let name = format!("{}.json", Digest::of(&configuration).hex());
    let mut files: Vec<_> =
        layers.iter().enumerate().map(|(n, it)| (format!("{n}/layer.tar"), it.clone())).collect();
    let names: Vec<&String> = files.iter().map(|(name, _)| name).collect();
    let manifest = json!([{ "Config": name, "RepoTags": ["mine:1"], "Layers": names }]).to_string();
    files.extend([(name, configuration), ("manifest.json".to_owned(), manifest.into_bytes())]);
    let mut archive = Builder::new(Vec::new());
    for (name, bytes) in files {
        let mut header = Header::new_ustar();
        header.set_size(bytes.len() as u64);
        archive.append_data(&mut header, name, &*bytes).unwrap();
    }
    archive.into_inner().unwrap()
}

struct Place(tempfile::TempDir);

impl Place {
    fn new() -> Self {
        Place(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn cache(&self) -> Cache {
        Cache::open_in(&self.path("cache")).unwrap()
    }

    fn get(&self, reference: &str) -> Result<Image, String> {
        self.cache().get(reference, self.0.path(), Download::Never("make")).map_err(|e| e.to_string())
    }

    fn archive(&self, bytes: &[u8]) -> Result<Image, String> {
        let _ = fs::remove_file(self.path("image.tar"));
        fs::write(self.path("image.tar"), bytes).unwrap();
        self.get("image.tar")
    }

    fn image(&self, layers: &[&[&str]], settings: &Value) -> Result<Image, String> {
        let layers: Vec<_> = layers.iter().map(|lines| layer(lines)).collect();
        self.archive(&saved(&layers, &configuration(&layers, settings)))
    }

    /// Writes a blob of the OCI layout, and returns its descriptor.
    fn blob(&self, bytes: &[u8]) -> Value {
        fs::create_dir_all(self.path("layout/blobs/sha256")).unwrap();
        fs::write(self.path("layout/blobs/sha256").join(Digest::of(bytes).hex()), bytes).unwrap();
        json!({ "digest": Digest::of(bytes).to_string(), "size": bytes.len() })
    }
}

fn read(image: &Image, path: &str) -> Option<String> {
    fs::read_to_string(image.find(Path::new(path))?).ok()
}

#[test]
fn later_layers_replace_and_delete_files() {
    let lower: &[&str] = &[
        "file a 1",
        "file gone 1",
        "file d/old 1",
        "file d/sub/old 1",
        "file e/f 1",
        "link lib d",
        "device null",
    ];
    let upper: &[&str] = &[
        "file a 2",
        "file .wh.gone",
        "file d/sub/new 2",
        "file d/.wh..wh..opq",
        "file e 2",
        "file lib/so 2",
        "hard b a",
    ];
    let place = Place::new();
    let image = place.image(&[lower, upper], &Value::Null).unwrap();
    for path in ["a", "b", "d/sub/new", "e", "d/so"] {
        assert_eq!(read(&image, path).as_deref(), Some("2"), "{path}");
    }
    for path in ["gone", ".wh.gone", "d/old", "d/sub/old", "null"] {
        assert_eq!(image.find(Path::new(path)), None, "{path}");
    }
    let mode = image.find(Path::new("a")).unwrap().metadata().unwrap().permissions().mode();
    assert_eq!(mode & 0o7777, 0o711, "writable, and not set-user-ID");
}

#[test]
fn no_entry_reaches_outside_the_root() {
    let place = Place::new();
    fs::create_dir(place.path("out")).unwrap();
    fs::write(place.path("out/kept"), "host").unwrap();
    let out = place.path("out").display().to_string();
    let (absolute, relative) = (format!("link l {out}"), "link l ../../../../out");
    for (lines, refusal) in [
        (vec!["file ../../../../out/kept x"], Some("`..`")),
        (vec![&format!("file {out}/kept x")], None),
        (vec![&absolute, "file l/kept x", "file l/new x"], None),
        (vec![relative, "file l/kept x", "dir l/new"], None),
        (vec![&format!("link l {out}/kept"), "file l x"], None),
        (vec![&absolute, "dir l"], None),
        (vec![&format!("hard h {out}/kept"), "file h x"], Some("No such file")),
        (vec!["hard h ../../../../out/kept"], Some("`..`")),
        (vec![relative, "hard h l/kept"], Some("No such file")),
        (vec![&absolute, "file l/.wh.kept"], None),
        (vec![relative, "file l/.wh..wh..opq"], None),
        (vec!["file .wh..."], Some("whiteout")),
        (vec!["link l l", "file l/x x"], Some("symbolic links")),
    ] {
        match (place.image(&[&lines], &Value::Null), refusal) {
            (Ok(_), None) => {}
            (Err(why), Some(refusal)) => assert!(why.contains(refusal), "{lines:?}: {why}"),
            (got, _) => panic!("{lines:?}: {got:?}"),
        }
        assert_eq!(fs::read_to_string(place.path("out/kept")).unwrap(), "host", "{lines:?}");
        assert_eq!(fs::read_dir(place.path("out")).unwrap().count(), 1, "{lines:?}");
    }
}

#[test]
fn an_archive_that_is_cut_off_or_changed_leaves_no_image() {
    let layers = [layer(&["file a contents"]), layer(&["file b 2"])];
    let whole = saved(&layers, &configuration(&layers, &json!({ "Cmd": ["original"] })));
    let place = Place::new();
    let end = whole.iter().rposition(|byte| *byte != 0).unwrap();
    for length in (0..end).step_by(97) {
        let why = place.archive(&whole[..length]).unwrap_err();
        assert!(why.contains("cut off") || why.contains("not a tar archive"), "{length}: {why}");
    }
    let compressed = gzip(&whole);
    assert!(place.archive(&compressed[..compressed.len() - 20]).unwrap_err().contains("cut off"));
    for (text, what) in
        [("contents", "layer 1 of 2 has the digest"), ("original", "its configuration has the digest")]
    {
        let mut changed = whole.clone();
        changed[whole.windows(text.len()).position(|bytes| bytes == text.as_bytes()).unwrap()] ^= 1;
        assert!(place.archive(&changed).unwrap_err().contains(what), "{what}");
    }
    assert!(place.cache().list().unwrap().is_empty());
    assert_eq!(read(&place.archive(&compressed).unwrap(), "a").as_deref(), Some("contents"));
}

#[test]
fn an_image_beyond_the_limits_is_refused_at_its_header() {
    let place = Place::new();
    for (kind, size, refusal) in [
        (EntryType::Regular, 40 << 30, "limit of 32 GiB"),
        (EntryType::GNULongName, 1 << 30, "longer than 1 MiB"),
    ] {
        let mut header = Header::new_gnu();
        header.set_path("large").unwrap();
        header.set_entry_type(kind);
        header.set_size(size);
        header.set_cksum();
        let layers = [[header.as_bytes(), &vec![b'x'; 2 << 20][..]].concat()];
        let why = place.archive(&saved(&layers, &configuration(&layers, &Value::Null))).unwrap_err();
        assert!(why.contains(refusal), "{why}");
    }
}

#[test]
fn a_layout_gives_the_image_for_this_machine() {
    let (place, layers) = (Place::new(), [layer(&["file a 1"])]);
    let own = configuration(&layers, &Value::Null);
    let manifest = |architecture: &Value| {
        let mut configuration = own.clone();
        configuration["architecture"] = architecture.clone();
        let config = place.blob(configuration.to_string().as_bytes());
        let manifest = json!({ "config": config, "layers": [place.blob(&gzip(&layers[0]))] });
        place.blob(manifest.to_string().as_bytes())
    };
    let index = |architectures: &[&Value]| {
        let with_platform = |architecture: &&Value| {
            let mut image = manifest(architecture);
            image["platform"] = json!({ "os": "linux", "architecture": architecture });
            image
        };
        place.blob(
            json!({ "manifests": Vec::from_iter(architectures.iter().map(with_platform)) })
                .to_string()
                .as_bytes(),
        )
    };
    let other = json!("s390x");
    let mut images = [index(&[&other, &own["architecture"]]), index(&[&other]), manifest(&other)];
    for (image, tag) in images.iter_mut().zip(["both", "other", "single"]) {
        image["annotations"] = json!({ "org.opencontainers.image.ref.name": tag });
    }
    fs::write(place.path("layout/index.json"), json!({ "manifests": images }).to_string()).unwrap();

    assert_eq!(
        place.get("./layout:both").unwrap().digest(),
        Digest::of(own.to_string().as_bytes()).to_string()
    );
    for (reference, refusal) in [
        ("./layout:other", "it is for linux/s390x, but this machine is"),
        ("./layout:single", "it is for linux/s390x, but this machine is"),
        ("./layout", "several images (both, other, single)"),
        ("./layout:boht", "no image `boht`; it has both"),
        ("./layuot", "No such file"),
    ] {
        assert!(place.get(reference).unwrap_err().contains(refusal), "{reference}");
    }
}

#[test]
fn concurrent_users_share_one_copy_until_it_is_cleared() {
    let (place, layers) = (Place::new(), [layer(&["file a 1"])]);
    let configuration = configuration(&layers, &Value::Null);
    // What a killed process has left.
    let digest = Digest::of(configuration.to_string().as_bytes()).to_string();
    let left = place.path("cache/work").join(Digest::of(digest.as_bytes()).hex()).join("root");
    fs::create_dir_all(&left).and_then(|()| fs::write(left.join("half"), "")).unwrap();
    let names = ["0.tar", "1.tar", "2.tar", "3.tar"];
    names.iter().for_each(|name| fs::write(place.path(name), saved(&layers, &configuration)).unwrap());
    let images = std::thread::scope(|scope| {
        names.map(|name| scope.spawn(|| place.get(name).unwrap())).map(|thread| thread.join().unwrap())
    });
    assert!(images.iter().all(|image| read(image, "a").is_some() && read(image, "half").is_none()));
    assert_eq!(place.cache().list().unwrap().len(), 1);

    place.cache().add(place.path("0.tar").to_str().unwrap(), None).unwrap();
    assert!(place.cache().list().unwrap()[0].references.contains(&"docker.io/library/mine:1".to_owned()));
    let folder = images[0].folder().to_owned();
    assert_eq!(Cache::image_at(&folder).unwrap().digest(), digest);
    assert!(place.cache().clear().unwrap_err().to_string().contains("a run uses it"));
    drop(images);
    place.cache().clear().unwrap();
    assert!(place.cache().list().unwrap().is_empty() && Cache::image_at(&folder).is_err());
}

#[test]
fn images_share_the_files_of_their_common_layers() {
    let base: &[&str] = &["file a 1", "file b 1", "file etc/crontab 1", "dir db 70"];
    let top: &[&str] = &["file lib/c 3"];
    let place = Place::new();
    let first = place.image(&[base, &["file b 2"], top], &Value::Null).unwrap();
    let second = place.image(&[base, &["link lib db"], top, top], &json!({ "WorkingDir": "/db" })).unwrap();
    let file = |image: &Image, path: &str| image.find(Path::new(path)).unwrap().metadata().unwrap();
    assert_eq!(file(&first, "a").ino(), file(&second, "a").ino());
    assert_eq!(file(&first, "lib/c").ino(), file(&second, "db/c").ino());
    assert_eq!([&first, &second].map(|image| read(image, "b").unwrap()), ["2", "1"]);
    assert_eq!((file(&second, "etc/crontab").nlink(), file(&second, "etc/crontab").mtime()), (1, 0));
    assert_eq!(second.container(None, &[]).unwrap().0.user, (70, 70));
}

#[test]
fn an_image_leaves_the_cache_when_nothing_needs_it() {
    let place = Place::new();
    let version = |line: &str| place.image(&[&["file base 1"], &[line]], &Value::Null).unwrap();
    let left = || {
        evict_unused(place.cache());
        (place.cache().list().unwrap().len(), fs::read_dir(place.path("cache").join(LAYERS)).unwrap().count())
    };
    let running = version("file a 1");
    let added = version("file a 2").folder().to_owned();
    assert_eq!(left(), (2, 3), "a run uses the first");
    drop(running);
    let open = place.cache();
    assert_eq!(left(), (2, 3), "somebody may be about to use it");
    drop(open);
    assert_eq!(left(), (1, 2));

    place.cache().add(place.path("image.tar").to_str().unwrap(), None).unwrap();
    place.get(&version("file a 3").digest()).unwrap();
    let idle = version("file a 4").folder().to_owned();
    assert_eq!(left(), (3, 4), "one was added, and one is known by its digest");
    for folder in [&added, &idle] {
        fs::File::open(folder.join(USED)).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    }
    assert_eq!(left(), (2, 3));
    assert_eq!(read(&Cache::image_at(&added).unwrap(), "base").as_deref(), Some("1"));
}

#[test]
fn an_image_that_an_earlier_release_has_added_stays_usable() {
    let place = Place::new();
    let configuration = configuration(&[layer(&["file a 1"])], &Value::Null).to_string();
    let digest = Digest::of(configuration.as_bytes());
    let folder = place.path("cache").join(digest.hex());
    fs::create_dir_all(folder.join("root")).unwrap();
    for (name, text) in
        [("root/a", "1"), ("config.json", &configuration), ("summary.json", r#"{"bytes":1,"owners":{}}"#)]
    {
        fs::write(folder.join(name), text).unwrap();
    }
    evict_unused(place.cache());
    assert_eq!(read(&place.get(&digest.to_string()).unwrap(), "a").as_deref(), Some("1"));
}

#[test]
fn the_user_is_not_root_unless_that_is_asked_for() {
    let files: &[&str] =
        &["file etc/passwd root:x:0:0::/root:\ndb:x:70:71::/db:", "file etc/group g:x:5:", "dir db 70"];
    let place = Place::new();
    for (settings, asked, user, home) in [
        (json!({ "Volumes": { "/db": {} } }), None, (70, 70), "/db"),
        (json!({ "WorkingDir": "/db", "User": "root" }), None, (70, 70), "/db"),
        (json!({ "User": "db" }), None, (70, 71), "/db"),
        (json!({ "User": "db" }), Some("1234:g"), (1234, 5), "/"),
        (json!({}), Some("root"), (0, 0), "/root"),
        (json!({}), None, (1000, 1000), "/root"),
    ] {
        let (container, env) = place.image(&[files], &settings).unwrap().container(asked, &[]).unwrap();
        assert_eq!((container.user, &*env["HOME"]), (user, home), "{settings}");
        assert_eq!(container.files.len(), usize::from(user.0 == 1000), "only that user gets a name");
    }
    let image = place.image(&[files], &Value::Null).unwrap();
    assert!(image.container(Some("bd"), &[]).unwrap_err().contains("no user `bd`"));
}

#[test]
fn a_program_replaces_the_entrypoint_and_arguments_the_command() {
    let settings = json!({ "Entrypoint": ["e"], "Cmd": ["c", "1"], "ExposedPorts": { "80/tcp": {} }, "StopSignal": "2" });
    let place = Place::new();
    let (image, args) = (place.image(&[], &settings).unwrap(), ["a".to_owned()]);
    assert_eq!(image.command(None, None), ["e", "c", "1"]);
    assert_eq!(image.command(None, Some(&args)), ["e", "a"]);
    assert_eq!(image.command(Some("p"), None), ["p"]);
    assert!(image.listens(None) && image.listens(Some(&["-v".to_owned()])) && !image.listens(Some(&args)));
    assert!(!image.listens(Some(&["c".to_owned(), "worker".to_owned()])));
    assert_eq!(image.stop_signal(), Some("SIGINT"));
}
