//! Tells by a path whether it holds a program, data, or nothing that belongs to a target.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use ordeal_os::program::is_executable;

/// The extensions of source code.
const SOURCES: &str =
    "py sh bash js mjs cjs ts rb pl pm php lua tcl ex exs erl clj java kt scala go rs c cc cpp h sql";
/// Those of configuration.
const CONFIGURATION: &str = "toml yaml yml conf cnf cfg ini properties template";
/// Those that both configuration and the output of runs have.
const MAYBE_CONFIGURATION: &str = "json jsonc json5 xml env config hcl hocon edn ron acl";
/// Those of compiled programs that need not be executable.
const LIBRARIES: &str = "so jar class beam wasm dll node";
/// Those of logs, caches and documents.
const BYPRODUCTS: &str = "log out err pid sock tmp bak swp pyc md";
/// Folders with results and caches.
const BYPRODUCT_FOLDERS: &str = "results __pycache__";
/// Files that mark what build tools and package managers maintain.
const CACHE_MARKS: &str = "CACHEDIR.TAG pyvenv.cfg";
/// What differs between any two machines.
const OF_MACHINE: &str = "/proc /sys /dev /run /var/run /var/log /etc/hosts /etc/hostname /etc/resolv.conf /etc/localtime /etc/machine-id";
/// Folders that are shared by everything on a machine.
const SHARED: &str = "/ /bin /boot /etc /home /lib /lib64 /media /mnt /opt /sbin /srv /tmp /usr /var /dev/shm \
                      /usr/bin /usr/sbin /usr/lib /usr/lib64 /usr/share /usr/local /usr/local/bin /usr/local/sbin \
                      /usr/local/lib /var/lib /var/tmp /var/cache";
/// The tools of any shell script, whose versions do not matter.
const TOOLS: &str = "sh bash dash env [ awk basename cat chmod chown cp cut date dirname echo expr false find grep head id \
                     kill ln ls mkdir mktemp mv nice nohup printf pwd readlink realpath rm sed seq sleep sort tail tee test \
                     timeout touch tr true wc xargs";

fn has(list: &str, word: Option<&std::ffi::OsStr>) -> bool {
    word.is_some_and(|word| list.split(' ').any(|known| word == known))
}

/// Whether a file is a program or its configuration. Runs do not write those.
pub(super) fn is_program(file: &Path) -> bool {
    is_code(file) || has(CONFIGURATION, file.extension())
}

/// Whether a file is a program or a part of one.
pub(super) fn is_code(file: &Path) -> bool {
    has(SOURCES, file.extension()) || has(LIBRARIES, file.extension()) || can_be_started(file)
}

/// The mode is not enough: on some file systems, every file is executable.
fn can_be_started(file: &Path) -> bool {
    let mut header = Vec::new();
    file.is_file()
        && is_executable(file)
        && File::open(file).and_then(|file| file.take(4).read_to_end(&mut header)).is_ok()
        && (header == b"\x7fELF" || header.starts_with(b"#!"))
}

/// Whether a file is configuration if a node's command names it.
pub(super) fn may_be_configuration(file: &Path) -> bool {
    has(MAYBE_CONFIGURATION, file.extension()) || file.ends_with(".env")
}

/// Whether a file may be a script, which can name other files.
pub(super) fn may_be_script(file: &Path) -> bool {
    is_program(file) && !has(LIBRARIES, file.extension())
}

/// Whether a file or folder is never part of the target in the folder `own`.
pub(super) fn is_foreign(path: &Path, own: &Path) -> bool {
    let is_tool = has(TOOLS, path.file_name()) && path.parent().is_some_and(is_shared);
    let is_own = is_of_machine(own) && path.starts_with(own);
    let contains = |name| path.join(name).exists();
    let has_runs = || contains("runs.jsonl") || (contains("plan.json") && contains("history.jsonl"));
    if is_tool || (is_of_machine(path) && !is_own) {
        return true;
    }
    if !path.is_dir() {
        return has(BYPRODUCTS, path.extension()) && !can_be_started(path);
    }
    let has_results = || has(BYPRODUCT_FOLDERS, path.file_name()) || has_runs();
    is_shared(path) || (path != own && has_results())
}

fn is_of_machine(path: &Path) -> bool {
    OF_MACHINE.split(' ').any(|place| path.starts_with(place))
        && !path.starts_with("/dev/shm")
        && !path.starts_with("/run/media")
}

/// Whether a file or folder is only part of a target that names it.
pub(super) fn is_aside(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.starts_with('.')
        || name.ends_with('~')
        || CACHE_MARKS.split(' ').any(|mark| path.join(mark).exists())
}

/// Whether this absolute folder has files of many programs.
pub(super) fn is_shared(folder: &Path) -> bool {
    SHARED.split(' ').any(|shared| folder == Path::new(shared))
        || std::env::home_dir().is_some_and(|home| home == folder)
}
