//! `volumes`: what a node keeps on its disk, shares with others, or sees of this machine.

use std::collections::BTreeMap;
use std::fs::DirEntry;
use std::path::{Component, Path, PathBuf};
use std::sync::Mutex;

use ordeal_core::{Container, Mount, NodeSpec};
use ordeal_images::Image;
use ordeal_os::mutex::lock;

use super::commands::Values;
use super::{Manifest, ready};

const FORMS: &str = r#"expected "/path", "./folder:/path", "./folder:/path:ro" or "name:/path:shared""#;
/// How deep a mounted folder is searched for tests.
const TESTS_DEPTH_MAX: usize = 4;

/// An entry of `volumes`: `[SOURCE:]PATH[:FLAGS]`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Volume {
    /// A path of this machine, or a name.
    source: Option<String>,
    pub(super) at: PathBuf,
    read_only: bool,
    shared: bool,
    /// Whether it is an empty folder if its source is missing.
    optional: bool,
}

/// Where the files of a node's volumes are.
pub(super) struct Places<'a> {
    image: Option<&'a Image>,
    /// The manifest's folder.
    folder: &'a Path,
    data_dir: &'a Path,
    /// It outlives an upgrade, because data that is lost with it would be blamed on the system.
    pub(super) layer: PathBuf,
}

impl<'a> Places<'a> {
    pub(super) fn of(node: &'a NodeSpec, role: &'a Manifest, image: Option<&'a Image>) -> Self {
        let layer = ready::home(node).join(Container::LAYER);
        Places { image, folder: &role.folder, data_dir: &node.data_dir, layer }
    }

    pub(super) fn mounts(&self, volumes: &[Volume]) -> Result<Vec<Mount>, String> {
        volumes.iter().map(|volume| volume.mount(self)).collect()
    }
}

impl Volume {
    /// Those that a role lists, with the values of one node.
    pub(super) fn all_of(role: &Manifest, values: &Values) -> Result<Vec<Self>, String> {
        values.fill_all(&role.volumes)?.iter().map(|text| Volume::parse(text)).collect()
    }

    /// A volume that only the node has, and that starts with the image's files.
    pub(super) fn own(at: &Path) -> Self {
        Volume { source: None, at: Path::new("/").join(at), read_only: false, shared: false, optional: false }
    }

    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let wrong = |why: &str| format!("`volumes`: `{text}`: {why}");
        let (source, at, flags) = match text.split(':').collect::<Vec<_>>()[..] {
            [at] => (None, at, ""),
            [source, at] if !source.is_empty() => (Some(source), at, ""),
            [source, at, flags] if !source.is_empty() => (Some(source), at, flags),
            _ => return Err(wrong(FORMS)),
        };
        let path = Path::new(at);
        if !path.is_absolute()
            || path.parent().is_none()
            || path.components().any(|it| it == Component::ParentDir)
        {
            return Err(wrong(&format!("the path in the node must be absolute, and below `/`; {FORMS}")));
        }
        let flags: Vec<&str> = flags.split(',').filter(|flag| !flag.is_empty()).collect();
        if let Some(flag) = flags.iter().find(|flag| !["ro", "rw", "shared", "optional"].contains(flag)) {
            return Err(wrong(&format!(
                "there is no flag `{flag}`; there are `ro`, `shared` and `optional`"
            )));
        }
        let (read_only, shared) = (flags.contains(&"ro"), flags.contains(&"shared"));
        let optional = flags.contains(&"optional");
        Ok(Volume { source: source.map(str::to_owned), read_only, shared, optional, ..Volume::own(path) })
    }

    /// The file or folder of this machine that it shows, or starts as a copy of. `folder`: the manifest's.
    pub(super) fn of_host(&self, folder: &Path) -> Option<PathBuf> {
        let path = self.source.as_deref().filter(|source| source.starts_with('.') || source.contains('/'));
        path.map(|path| folder.join(path))
    }

    fn mount(&self, Places { image, folder, data_dir, layer }: &Places<'_>) -> Result<Mount, String> {
        let source = self.source.as_deref().unwrap_or_default();
        let of_host = self.of_host(folder);
        let run = data_dir.ancestors().nth(3).unwrap_or(data_dir);
        // The run is often inside the project, where a test runner would find the copy too, unless that is hidden.
        let name = |path: &Path| match &of_host {
            Some(folder) if had_tests(folder) => format!(".%{}", file_name(path)),
            _ => file_name(path),
        };
        let place = match &of_host {
            _ if self.shared => run.join(Container::SHARED).join(name(Path::new(source))),
            Some(path) if self.read_only && self.optional && !path.exists() => {
                layer.join("files").join(file_name(&self.at))
            }
            Some(path) if self.read_only && !path.exists() => {
                return Err(format!("`volumes`: {} does not exist", path.display()));
            }
            Some(path) if self.read_only => path.clone(),
            // A single file is configuration, which disk faults leave alone.
            Some(path) if path.is_file() => layer.join("files").join(file_name(&self.at)),
            _ => data_dir.join(name(&self.at)),
        };
        let mut mount = Mount::new(place, &self.at);
        mount.seed = of_host.or_else(|| (*image)?.find(&self.at)).filter(|seed| seed.exists());
        mount.read_only = self.read_only;
        Ok(mount)
    }
}

/// The first answer for this folder: it may change during a run, but a volume must not move.
fn had_tests(folder: &Path) -> bool {
    static KNOWN: Mutex<BTreeMap<PathBuf, bool>> = Mutex::new(BTreeMap::new());
    *lock(&KNOWN).entry(folder.to_owned()).or_insert_with(|| has_tests(folder, TESTS_DEPTH_MAX))
}

/// Whether this is, or contains, something that test runners collect by its name.
fn has_tests(path: &Path, depth: usize) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_test = ["test", "tests", "__tests__", "spec", "conftest.py"].contains(&&*name)
        || (name.starts_with("test_") && name.ends_with(".py"))
        || ["_test.py", "_test.go", ".test.", ".spec."].iter().any(|part| name.contains(part));
    let is_searched = |entry: &DirEntry| {
        let name = entry.file_name();
        !name.as_encoded_bytes().starts_with(b".") && name != "node_modules" && name != "results"
    };
    let children = || path.read_dir().into_iter().flatten().flatten().filter(is_searched);
    is_test || (depth > 0 && children().any(|child| has_tests(&child.path(), depth - 1)))
}

/// A name for a path that no other path has: `var-lib-db` for `/var/lib/db`.
fn file_name(path: &Path) -> String {
    let parts = path.components().filter(|part| *part != Component::RootDir).map(|part| match part {
        Component::CurDir => "%here".to_owned(),
        Component::ParentDir => "%up".to_owned(),
        _ => part.as_os_str().to_string_lossy().replace('%', "%%").replace('-', "%-"),
    });
    parts.collect::<Vec<_>>().join("-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_malformed_volume_is_refused() {
        for (text, why) in [
            ("data", "must be absolute"),
            ("./a:/", "below `/`"),
            ("a:/b/../..", "below `/`"),
            (":/b", "expected"),
            ("a:/b:ro:x", "expected"),
            ("./a:/b:readonly", "no flag `readonly`"),
        ] {
            assert!(Volume::parse(text).unwrap_err().contains(why), "{text}");
        }
        assert_eq!(Volume::parse("/data/"), Ok(Volume::own(Path::new("/data"))));
    }

    #[test]
    fn tests_that_appear_during_a_run_do_not_move_a_volume() {
        let folder = tempfile::tempdir().unwrap();
        assert!(!had_tests(folder.path()));
        std::fs::create_dir(folder.path().join("tests")).unwrap();
        assert!(has_tests(folder.path(), 1) && !had_tests(folder.path()));
    }

    #[test]
    fn different_paths_have_different_folders() {
        let names = ["/var/lib/db", "/var/lib-db", "./x", "../x", "x"].map(|path| file_name(Path::new(path)));
        assert_eq!(names, ["var-lib-db", "var-lib%-db", "%here-x", "%up-x", "x"]);
    }
}
