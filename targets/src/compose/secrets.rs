//! Decides which values of a Compose project or a manifest are secret.
//!
//! Any variable may hold a secret. But masking a number, a short word or a name would only make a run unreadable.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::io::Read;
use std::path::Path;

use ordeal_os::secrets::{self, BYTES_MIN, NamedValue, Naming, Reach, is_short};

use super::yaml::Node;

/// How much of the file of a secret or a config is read.
const FILE_BYTES_MAX: u64 = 64 * 1024;
/// The most values with their parts, and the longest name.
const VALUES_MAX: usize = 500_000;
const NAME_CHARS_MAX: usize = 64;
/// The most characters of all names that are compared with values, and of one.
const PUBLIC_CHARS_MAX: usize = 200_000;
const PUBLIC_LINE_CHARS_MAX: usize = 256;
/// What verdicts look for in logs, and usual settings. No part of this is secret.
const PUBLIC: &str = "thread ' panicked at\npanic: runtime error: \nfatal error: \ngoroutine \n[running]:\nSIGSEGV\n\
    assertion failed\nAssertion `\nindex out of bounds\nout of range for slice\nwith overflow\nException in thread\n\
    Unhandled exception in thread started by\nUncaught exception in thread\nuncaught exception in thread\n\
    terminated with exception\nterminated abnormally\nProcess \nCaused by: \n\
    Traceback (most recent call last)\nNo space left on device\nENOSPC\nDisk quota exceeded\ndisk is full\n\
    localhost production development critical information disabled";

/// The values that may be secret.
#[derive(Default)]
pub(crate) struct Secrets {
    /// Each with its name, and whether something says that it is secret.
    values: Vec<(String, String, bool)>,
    seen: HashSet<(String, String, bool)>,
    /// The secrets and configs that were taken; several services may use one.
    files: HashSet<(String, bool)>,
    /// What a run records as the name of something.
    names: BTreeSet<String>,
}

impl Secrets {
    /// The value of a variable.
    pub(super) fn variable(&mut self, name: &str, value: &str) {
        self.add(name, value, is_name_of_secret(name));
    }

    /// The variables as the file has used them. They come first, so that a plain name stands for the value in force.
    pub(super) fn in_force<'a>(&mut self, used: impl Iterator<Item = (&'a String, &'a String)>) {
        let earlier = std::mem::take(&mut self.values);
        self.seen.clear();
        used.for_each(|(name, value)| self.variable(name, value));
        for (name, value, is_declared) in earlier {
            self.add_one(&name, &value, is_declared);
        }
    }

    /// The contents of a secret, or of a config, which may also be a single value.
    pub(super) fn contents(&mut self, name: &str, text: &str, is_secret: bool) {
        if !self.files.insert((name.to_owned(), is_secret)) {
            return;
        } else if !is_secret && text.trim().contains(char::is_whitespace) {
            return self.settings(name, text);
        }
        self.add(name, text, is_secret);
        // It may have settings, in any syntax.
        for (_, value) in text.lines().filter_map(|line| line.split_once(['=', ':'])) {
            self.add(name, value.trim_matches([' ', '\t', '"', '\'', ',']), false);
        }
    }

    /// The same for a file; returns how many bytes were read. A run that cannot read it fails later.
    pub(super) fn file(&mut self, name: &str, path: &Path, is_secret: bool) -> usize {
        let mut bytes = Vec::new();
        if let Ok(file) = ordeal_os::beneath::follow(Path::new("/"), path) {
            let _ = file.take(FILE_BYTES_MAX).read_to_end(&mut bytes);
        }
        self.contents(name, bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid()), is_secret);
        bytes.len()
    }

    /// An entry of a service's environment, which may be written in the file.
    pub(crate) fn environment(&mut self, name: &str, value: &str) {
        if is_name_of_secret(name) { self.add(name, value, true) } else { self.settings(name, value) }
    }

    /// The keys of a manifest that a plan repeats, or that logs must match.
    pub(super) fn extension(&mut self, entries: &[(String, Node)]) {
        for (key, value) in entries {
            let public = match &**key {
                "name" | "workload" | "faults" | "image" => Some(value),
                "ready" => value.get("log"),
                _ => None,
            };
            self.names.extend(public.and_then(Node::text).map(str::to_owned));
        }
    }

    /// What a run must be able to name.
    pub(crate) fn name(&mut self, name: String) {
        self.names.insert(name);
    }

    /// The words of a text that follow the name of a secret, and the passwords of its URLs.
    pub(crate) fn settings(&mut self, name: &str, text: &str) {
        for line in text.lines().filter(|line| !line.trim_start().starts_with('#')) {
            let words =
                line.split([' ', '\t', '=', ':', '"', '\'', ',', ';']).filter(|word| !word.is_empty());
            let words: Vec<&str> = words.collect();
            for pair in words.windows(2).filter(|pair| is_name_of_secret(pair[0])) {
                if !pair[1].starts_with(['/', '-', '$', '{']) {
                    self.add_one(name, pair[1], false);
                }
            }
            for url in line.split("://").skip(1) {
                let user = url.split(['/', ' ']).next().and_then(|authority| authority.rsplit_once('@'));
                if let Some((_, password)) = user.and_then(|(user, _)| user.split_once(':')) {
                    self.add_one(name, password, !password.starts_with('{'));
                }
            }
        }
    }

    /// A value, and the parts of it that may be printed alone.
    fn add(&mut self, name: &str, value: &str, is_declared: bool) {
        let value = value.trim();
        if !self.add_one(name, value, is_declared) {
            return;
        }
        value.lines().for_each(|line| _ = self.add_one(name, line.trim(), false));
        // A command is split into words.
        for word in value.split_whitespace().filter(|word| !word.chars().all(char::is_alphabetic)) {
            self.add_one(name, word.trim_matches(['"', '\'']), false);
        }
        self.settings(name, value);
    }

    /// Returns whether it is new.
    fn add_one(&mut self, name: &str, value: &str, is_declared: bool) -> bool {
        let entry = (format!("{name:.NAME_CHARS_MAX$}"), value.to_owned(), is_declared);
        let is_new = self.values.len() <= VALUES_MAX && self.seen.insert(entry.clone());
        self.values.extend(is_new.then_some(entry));
        is_new
    }

    /// Refuses more values than can be masked.
    pub(super) fn check_size(&self) -> Result<(), String> {
        match self.values.len() <= VALUES_MAX {
            true => Ok(()),
            false => Err(format!(
                "its variables and secrets have over {VALUES_MAX} words; put long texts into files"
            )),
        }
    }

    /// Has the secrets masked in all that this process records.
    pub(crate) fn publish(self) {
        secrets::add(self.named());
    }

    /// All values, each under a name of its own: `NAME`, `NAME.2`, and so on. Short credentials are masked in logs.
    pub(super) fn named(self) -> BTreeMap<String, NamedValue> {
        let public = self.names.iter().fold(PUBLIC.to_owned(), |all, name| all + "\n" + name);
        let public: BTreeSet<&str> =
            public.char_indices().take(PUBLIC_CHARS_MAX).map(|(at, _)| line_at(&public, at)).collect();
        let is_public =
            |value: &str| public.range(value..).next().is_some_and(|rest| rest.starts_with(value));
        let mut counts = HashMap::<String, usize>::new();
        let named = |(name, value, is_declared): (String, String, bool)| {
            let is_secret =
                value.len() >= BYTES_MIN && (is_declared || !is_short(&value)) && !is_public(&value);
            if is_declared && Naming::of(&name) != Naming::Possible && !is_secret && !is_public(&value) {
                secrets::learn(&value, Reach::WordInLogs);
            }
            let name = name.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
            let name = match *counts.entry(name.clone()).and_modify(|count| *count += 1).or_insert(1) {
                1 => name,
                count => format!("{name}.{count}"),
            };
            (name, NamedValue { value, is_secret })
        };
        self.values.into_iter().map(named).collect()
    }
}

/// The rest of the line from this position, as far as a name is searched.
fn line_at(text: &str, at: usize) -> &str {
    let rest = &text[at..];
    let ends =
        rest.char_indices().enumerate().find(|(count, (_, c))| *count == PUBLIC_LINE_CHARS_MAX || *c == '\n');
    ends.map_or(rest, |(_, (end, _))| &rest[..end])
}

fn is_name_of_secret(name: &str) -> bool {
    Naming::of(name) != Naming::Ordinary
}
