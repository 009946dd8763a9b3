//! The project of a Compose file: its name, its folder and its variables.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use ordeal_os::variables::{Format, Scope, Variables};

use super::notes::Notes;
use super::secrets::Secrets;
use super::yaml::Node;
use crate::manifest::text;
use crate::names::plain_name;

/// What the services of a file share.
pub(super) struct Project<'a> {
    pub(super) name: String,
    /// The first file's folder; absolute.
    pub(super) folder: &'a Path,
    pub(super) variables: Variables,
    pub(super) secrets: Secrets,
    /// The `secrets`, `configs`, `volumes` and `networks` at its top, by kind and name.
    pub(super) files: BTreeMap<(&'static str, String), Node>,
    pub(super) networks: BTreeSet<String>,
    pub(super) notes: Notes,
    /// What may explain any error.
    pub(super) hint: Option<String>,
}

impl<'a> Project<'a> {
    pub(super) fn in_folder(folder: &'a Path, values: BTreeMap<String, String>) -> Self {
        Project {
            name: folder
                .canonicalize()
                .unwrap_or_default()
                .file_name()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned(),
            folder,
            variables: Variables::of(values),
            secrets: Secrets::default(),
            files: BTreeMap::new(),
            networks: BTreeSet::new(),
            notes: Notes::default(),
            hint: None,
        }
    }

    /// Reads the files with defaults for variables. `start`: the folder in which Compose would be started.
    pub(super) fn read_defaults(&mut self, start: &Path) -> Result<(), String> {
        if let Some(files) = self.variables.setting("COMPOSE_ENV_FILES") {
            let files: Vec<PathBuf> = files.split(',').map(|file| start.join(file)).collect();
            return self.add_defaults(&files).map(drop);
        }
        let disabled = self.variables.setting("COMPOSE_DISABLE_ENV_FILE").map(str::to_lowercase);
        if matches!(disabled.as_deref(), Some("1" | "t" | "true")) {
            return Ok(());
        }
        let mut files = vec![start.join(".env"), self.folder.join(".env")];
        files.dedup();
        // A virtual environment of Python may have this name.
        files
            .into_iter()
            .filter(|file| file.is_file())
            .try_for_each(|file| self.add_defaults(&[file]).map(drop))
    }

    /// Sets the variables of these files that are not set yet; a later file wins.
    pub(super) fn add_defaults(&mut self, files: &[PathBuf]) -> Result<Scope, String> {
        let mut scope = Scope::new();
        for file in files {
            self.read_variables(file, Format::Default, &mut scope)?;
        }
        Ok(scope)
    }

    /// A path with its `~` replaced.
    pub(super) fn at_home(&mut self, path: &str) -> Result<String, String> {
        match path.strip_prefix('~') {
            Some(below) => Ok(self.variables.get("HOME")?.ok_or("`~` needs HOME")? + below),
            None => Ok(path.to_owned()),
        }
    }

    /// Determines the project's name, which is also a variable.
    pub(super) fn find_name(&mut self, in_files: Option<&str>) -> Result<(), String> {
        const VARIABLE: &str = "COMPOSE_PROJECT_NAME";
        let name = match self.variables.setting(VARIABLE) {
            Some(name) => name.to_owned(),
            None => self.variables.fill(in_files.unwrap_or_default())?,
        };
        let name = if name.is_empty() { &self.name } else { &name };
        let name = plain_name(&name.to_lowercase()).replace('.', "");
        let name = Some(name.trim_start_matches(['-', '_'])).filter(|name| !name.is_empty());
        name.unwrap_or("compose").clone_into(&mut self.name);
        self.variables.values.insert(VARIABLE.to_owned(), self.name.clone());
        Ok(())
    }

    pub(super) fn read_variables(
        &mut self,
        file: &Path,
        format: Format,
        scope: &mut Scope,
    ) -> Result<Vec<(String, String)>, String> {
        if file == Path::new("/dev/null") {
            return Ok(Vec::new());
        }
        let read = text::read_regular(file)
            .map_err(|e| e.to_string())
            .and_then(|text| self.variables.read_file(&text, format, scope));
        let read = read.map_err(|why| format!("{}: {why}", file.display()))?;
        read.iter().for_each(|(name, value)| self.secrets.variable(name, value));
        Ok(read)
    }

    /// The values that a run must not record, as far as the file was read.
    pub(super) fn into_secrets(mut self) -> Secrets {
        self.secrets.in_force(self.variables.used.iter());
        let folders = [self.folder.to_owned()].into_iter().chain(std::env::current_dir());
        folders.for_each(|folder| self.secrets.name(folder.display().to_string()));
        self.secrets.name(self.name);
        self.secrets
    }
}
