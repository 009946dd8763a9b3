//! Finds the files that a target uses, without running it: those that its commands name, and those that these name.
//!
//! The target's folder as a whole does not count, because it also has results, notes and the output of the campaign.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::fs;
use std::path::{Path, PathBuf};

use super::digests::{Digests, of_text};
use super::kinds::{
    is_aside, is_code, is_foreign, is_program, is_shared, may_be_configuration, may_be_script,
};
use super::record::Tested;

/// The most entries that are looked at in one tree.
const ENTRIES_MAX: usize = 20_000;
/// After so much data of one tree, only the lengths of files count.
const DATA_BYTES_MAX: u64 = 1 << 30;
/// The most scripts in which names are looked up, and the size of the largest.
const SCRIPTS_MAX: usize = 100;
const SCRIPT_BYTES_MAX: u64 = 256 << 10;
/// Folders of servers that may not be in PATH.
const SERVER_FOLDERS: [&str; 2] = ["/usr/sbin", "/usr/local/sbin"];
/// The words of a shell that come before a program.
const PREFIXES: [&str; 11] =
    ["!", "elif", "exec", "env", "nohup", "if", "then", "else", "do", "while", "until"];
/// Words of commands that find their own files in the current folder.
const TEST_RUNNERS: [&str; 3] = ["pytest", "unittest", "test"];
/// Those whose arguments are tasks, even if a folder has the same name.
const TASK_RUNNERS: [&str; 3] = ["make", "npm", "tox"];

/// Which files of a tree count.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Take {
    /// The program of a command, which counts even where nodes write.
    Started,
    Programs,
    All,
}

pub(super) struct Files<'a> {
    /// The target's folder, without links; empty for a built-in target.
    folder: PathBuf,
    outputs: Vec<PathBuf>,
    digests: &'a mut Digests,
    /// Each with its name.
    seen_files: HashMap<PathBuf, String>,
    seen_trees: HashSet<(PathBuf, Take)>,
    /// The names in the folders in which words were looked up.
    listings: HashMap<PathBuf, HashSet<String>>,
    scripts: usize,
    tested: Tested,
}

impl<'a> Files<'a> {
    /// `outputs`: where the nodes write.
    pub(super) fn new(folder: &Path, outputs: &[PathBuf], digests: &'a mut Digests) -> Self {
        Files {
            folder: folder.canonicalize().unwrap_or_default(),
            outputs: outputs.iter().filter_map(|path| path.canonicalize().ok()).collect(),
            digests,
            seen_files: HashMap::new(),
            seen_trees: HashSet::new(),
            listings: HashMap::new(),
            scripts: 0,
            tested: Tested::default(),
        }
    }

    pub(super) fn into_tested(self) -> Tested {
        self.tested
    }

    /// Adds a file or folder that the nodes get a copy of, and so cannot change.
    pub(super) fn add_given(&mut self, path: &Path) {
        let name = self.add_path(path, Take::All);
        if path.is_file() {
            self.tested.programs.extend(name);
        }
    }

    /// Adds the files of a command whose relative paths start at `base`.
    pub(super) fn add_command(&mut self, command: &[String], base: &Path) {
        let Some((program, arguments)) = command.split_first() else { return };
        self.add_program(program, base);
        // That of an interpreter.
        let script = arguments.iter().find(|word| !word.starts_with('-')).map(|word| base.join(word));
        if let Some(script) = script.filter(|file| file.is_absolute() && file.is_file() && is_code(file)) {
            self.add_path(&script, Take::Started);
        }
        for (before, word) in command.iter().zip(arguments) {
            if before.starts_with('-') && before.ends_with('c') && program.ends_with("sh") {
                self.add_programs_of_shell(word, base);
            }
            self.add_word(word, base);
        }
    }

    /// Adds the files of a load command.
    pub(super) fn add_load(&mut self, script: &str, base: &Path) {
        self.add_programs_of_shell(script, base);
        self.add_word(script, base);
        // As a first word, "test" is the command of the shell.
        for words in commands_in(script).filter(|words| words[0] != "test") {
            match words.iter().position(|word| TEST_RUNNERS.contains(word) || TASK_RUNNERS.contains(word)) {
                Some(runner) if TASK_RUNNERS.contains(&words[runner]) => self.add_tests(&[], base),
                Some(runner) => self.add_tests(&words[runner + 1..], base),
                None => {}
            }
        }
    }

    /// Adds the tests that these arguments of a test runner name; if they name none, all programs in `base`.
    fn add_tests(&mut self, arguments: &[&str], base: &Path) {
        let before_redirection = arguments.iter().take_while(|word| !word.contains(['<', '>']));
        let named: Vec<PathBuf> = before_redirection
            .filter_map(|word| word.split("::").next())
            .map(|name| base.join(name))
            .filter(|path| (path.is_dir() || (path.is_file() && is_code(path))) && !self.is_foreign(path))
            .collect();
        if named.is_empty() {
            self.add_path(base, Take::Programs);
        }
        for path in named {
            self.add_path(&path, Take::Programs);
            for folder in path.ancestors().take_while(|folder| folder.starts_with(base)) {
                self.add_path(&folder.join("conftest.py"), Take::Programs);
            }
        }
    }

    /// Takes the files that this word of a node's command names for configuration, if they count and look like it.
    pub(super) fn mark_configuration(&mut self, word: &str) {
        let files =
            parts_of(word).map(Path::new).filter(|file| file.is_absolute() && may_be_configuration(file));
        let names = files.filter_map(|file| self.seen_files.get(&file.canonicalize().ok()?));
        self.tested.programs.extend(names.cloned());
    }

    /// Adds a program in `base`, or else in PATH.
    pub(super) fn add_program(&mut self, name: &str, base: &Path) {
        let beside = Some(base.join(name)).filter(|file| file.is_absolute() && file.is_file());
        let installed = || ordeal_os::program::installed(name, &SERVER_FOLDERS).into_iter().next();
        if let Some(file) = beside.or_else(installed) {
            self.add_path(&file, Take::Started);
        }
    }

    /// Adds what an argument names: as a whole, or in its parts, as in `--config=a.conf` and `lib:more`.
    pub(super) fn add_word(&mut self, word: &str, base: &Path) {
        for name in parts_of(word).filter(|name| !name.is_empty() && (*name != "." || word == ".")) {
            let path = base.join(name);
            if path.is_absolute() {
                // A plain word may only happen to be the name of a folder.
                self.add_path(&path, if name.contains('/') { Take::All } else { Take::Programs });
                self.add_module(name, base, Some("py"));
            }
        }
    }

    /// Adds the first word of each command of a shell.
    fn add_programs_of_shell(&mut self, script: &str, base: &Path) {
        for words in commands_in(script) {
            self.add_program(words[0], base);
        }
    }

    /// Adds what a script names beside itself or in the target's folder: modules, programs, configuration.
    fn add_named_in(&mut self, script: &Path) {
        let is_small = script.metadata().is_ok_and(|metadata| metadata.len() <= SCRIPT_BYTES_MAX);
        if self.scripts >= SCRIPTS_MAX || !is_small || !may_be_script(script) {
            return;
        }
        let Ok(text) = fs::read_to_string(script) else { return };
        self.scripts += 1;
        let beside = script.parent().unwrap_or(script).to_owned();
        let first = text.lines().next().unwrap_or_default();
        let extension = match script.extension().and_then(|extension| extension.to_str()) {
            None if first.contains("python") => Some("py"),
            own => own,
        };
        let code: Vec<&str> = text.lines().filter(|line| !line.trim_start().starts_with('#')).collect();
        if extension == Some("sh") || (first.starts_with("#!") && first.contains("sh")) {
            for line in &code {
                self.add_programs_of_shell(line, &beside);
            }
        }
        let mut bases = vec![beside.join("node_modules"), self.folder.clone(), beside];
        // Any word is the name of some program in a folder like /usr/bin.
        bases.retain(|base| base.is_dir() && (*base == self.folder || !is_shared(base)));
        bases.dedup();
        for name in code.iter().flat_map(|line| names_in(line)).collect::<BTreeSet<_>>() {
            if name.starts_with('/') && Path::new(name).is_file() && is_program(Path::new(name)) {
                self.add_path(Path::new(name), Take::Programs);
            }
            // What comes before a slash may be a variable.
            let ends = name.match_indices('/').map(|(at, _)| &name[at + 1..]).chain([name]);
            for end in ends.filter(|end| !end.starts_with('/')) {
                for base in &bases {
                    self.add_module(end, base, extension);
                }
            }
        }
    }

    /// Adds the file or package that a name like `lib/util`, `pkg.module` or `run.sh` stands for in a folder.
    fn add_module(&mut self, name: &str, base: &Path, extension: Option<&str>) {
        let package = if name.contains('/') { None } else { name.split('.').find(|part| !part.is_empty()) };
        for name in [name].into_iter().chain(package).filter(|name| name.contains(char::is_alphanumeric)) {
            for name in [name.to_owned()].into_iter().chain(extension.map(|it| format!("{name}.{it}"))) {
                let names = self.listings.entry(base.to_owned()).or_insert_with(|| {
                    let entries = fs::read_dir(base).into_iter().flatten().flatten();
                    entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
                });
                let first = name.split('/').next().unwrap_or_default();
                if first == ".." || names.contains(first) {
                    let path = base.join(&name);
                    if !path.is_dir() || !is_aside(&path) {
                        self.add_path(&path, Take::Programs);
                    }
                }
            }
        }
    }

    /// Adds a file, or the files of a folder. Returns the name of a file.
    fn add_path(&mut self, path: &Path, take: Take) -> Option<String> {
        let real = path.canonicalize().ok()?;
        let is_left_to_nodes = self.is_output(&real) && take != Take::Started;
        if self.is_foreign(path) || self.is_foreign(&real) || is_left_to_nodes {
            return None;
        }
        // A link keeps its name, because that of its file may have a version in it.
        let named =
            path.parent().and_then(|parent| Some(parent.canonicalize().ok()?.join(path.file_name()?)));
        let named = named.unwrap_or_else(|| real.clone());
        let name = match named.strip_prefix(&self.folder) {
            Ok(inside) if self.folder.is_absolute() => inside.to_owned(),
            _ if self.folder.starts_with(&real) => PathBuf::from(".."),
            _ => named.file_name()?.into(),
        };
        if real.is_file() {
            let name = self.add_file(&real, &name);
            // A shell also starts a script without a header.
            if take == Take::Started && ordeal_os::program::is_executable(&real) {
                self.tested.programs.insert(name.clone());
            }
            return Some(name);
        }
        if real.is_dir() && self.seen_trees.insert((real.clone(), take)) {
            self.add_tree(&real, &name, take);
        }
        None
    }

    fn is_foreign(&self, path: &Path) -> bool {
        is_foreign(path, &self.folder)
    }

    fn is_output(&self, path: &Path) -> bool {
        self.outputs.iter().any(|output| path.starts_with(output))
    }

    fn add_file(&mut self, real: &Path, name: &Path) -> String {
        if let Some(name) = self.seen_files.get(real) {
            return name.clone();
        }
        let is_program = is_program(real);
        let digest = self.digests.of_file(real, is_program);
        let name = self.insert(name.display().to_string(), digest);
        self.seen_files.insert(real.to_owned(), name.clone());
        if is_program {
            self.tested.programs.insert(name.clone());
        }
        self.add_named_in(real);
        name
    }

    /// Each program of a tree has its own digest. Its data has one together, because runs may add to it.
    fn add_tree(&mut self, root: &Path, name: &Path, take: Take) {
        let mut data = String::new();
        let mut left = vec![root.to_owned()];
        let mut entries = 0;
        let mut data_bytes = 0;
        while entries <= ENTRIES_MAX
            && let Some(folder) = left.pop()
        {
            let listing = fs::read_dir(&folder).into_iter().flatten().flatten().map(|entry| entry.path());
            let mut paths: BTreeSet<PathBuf> = listing.collect();
            entries += paths.len();
            // Beside a manifest, users put the output of the campaign.
            let takes_data = take == Take::All && !self.folder.starts_with(&folder);
            paths.retain(|path| !is_aside(path) && !self.is_foreign(path) && !self.is_output(path));
            for path in paths {
                let within = path.strip_prefix(root).unwrap_or(&path).to_owned();
                if path.is_dir() && !path.is_symlink() {
                    left.push(path);
                } else if path.is_file() && is_program(&path) {
                    self.add_file(&path, &name.join(within));
                } else if path.is_file() && takes_data {
                    let length = path.metadata().map_or(0, |metadata| metadata.len());
                    let digest = if data_bytes <= DATA_BYTES_MAX {
                        self.digests.of_file(&path, false)
                    } else {
                        String::new()
                    };
                    data += &format!("{} {length} {digest}\n", within.display());
                    data_bytes += length;
                }
            }
        }
        let name = format!("{}/", Path::new(".").join(name).components().collect::<PathBuf>().display());
        if !data.is_empty() {
            self.insert(format!("the data in {name}"), of_text(&data));
        }
        if entries > ENTRIES_MAX || data_bytes > DATA_BYTES_MAX {
            self.tested.ignored.insert(format!("part of {name}"));
        }
    }

    /// Files outside the target's folder may have the same name.
    fn insert(&mut self, mut name: String, digest: String) -> String {
        while self.tested.digests.contains_key(&name) {
            name.insert_str(0, "another ");
        }
        self.tested.digests.insert(name.clone(), digest);
        name
    }
}

/// The words of each command of a shell, from its program on.
fn commands_in(script: &str) -> impl Iterator<Item = Vec<&str>> {
    let commands = script.split(['\n', ';', '&', '|', '(', '`']).map(|command| {
        let words =
            command.split_whitespace().skip_while(|word| PREFIXES.contains(word) || word.contains('='));
        words
            .map(|word| word.trim_matches(['\'', '"', ')']))
            .filter(|word| !word.is_empty())
            .collect::<Vec<_>>()
    });
    commands.filter(|words| !words.is_empty())
}

/// An argument, and those of its parts that can be paths.
fn parts_of(word: &str) -> impl Iterator<Item = &str> {
    word.split(['\'', '"', '=', ':', ',']).chain(names_in(word)).chain([word])
}

/// The parts of a text that can be paths.
fn names_in(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && !"/._-+@".contains(c)).filter(|name| !name.is_empty())
}
