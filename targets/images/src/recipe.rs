//! The command that builds an image, and the record that it has done so.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_core::sorting::sort_by_key;
use serde::{Deserialize, Serialize};

use crate::digest::Digest;
use crate::engine::{Answers, ask};
use crate::reference::Name;
use crate::storage::{BUILDS, Storage};
use crate::time::Time;
use crate::tools::{DOCKER, PODMAN};

/// A script for the shell, and the folder in which it runs.
#[derive(Clone, Copy)]
pub(crate) struct Recipe<'a> {
    pub(crate) command: &'a str,
    pub(crate) folder: &'a Path,
}

/// What a build reads.
pub(crate) struct Inputs {
    pub(crate) context: PathBuf,
    /// `None` if it is part of the command.
    pub(crate) dockerfile: Option<PathBuf>,
    pub(crate) instructions: String,
}

/// The last build of a name by Ordeal. An engine does not always show that a build has found all steps cached.
#[derive(Deserialize, Serialize)]
pub(crate) struct LastBuild {
    /// The engine's ID of the result.
    pub(crate) id: String,
    pub(crate) began: Duration,
    /// The [digest](Recipe::digest) of the command, which may hold secrets.
    pub(crate) command: String,
}

impl Recipe<'_> {
    /// The engine and its arguments, if the command is `docker build …` or `podman build …`.
    pub(crate) fn engine(&self) -> Option<(&'static str, &str)> {
        let (first, arguments) = self.command.split_once(" build ")?;
        [DOCKER, PODMAN].into_iter().find(|engine| *engine == first).zip(Some(arguments))
    }

    pub(crate) fn digest(&self) -> String {
        Digest::of(self.command.as_bytes()).to_string()
    }

    /// `None` unless an engine builds a folder of this machine, which is the last argument.
    pub(crate) fn inputs(&self) -> Option<Inputs> {
        let (_, arguments) = self.engine()?;
        let (arguments, inline) = arguments.split_once(" <<'").unwrap_or((arguments, ""));
        let words = shlex::split(arguments)?;
        let context = self.folder.join(words.last()?).canonicalize().ok().filter(|path| path.is_dir())?;
        let named = words.iter().skip_while(|word| *word != "-f" && *word != "--file").nth(1);
        let named =
            named.map(String::as_str).or_else(|| words.iter().find_map(|word| word.strip_prefix("--file=")));
        let file = match named {
            Some("-") => return Some(Inputs { context, dockerfile: None, instructions: inline.to_owned() }),
            Some(file) => self.folder.join(file),
            None => ["Dockerfile", "Containerfile"]
                .iter()
                .map(|name| context.join(name))
                .find(|file| file.exists())?,
        };
        let instructions = file.is_file().then(|| fs::read_to_string(&file))?.ok()?;
        Some(Inputs { context, dockerfile: Some(file), instructions })
    }
}

impl LastBuild {
    pub(crate) fn read(storage: &Storage, name: &Name) -> Option<Self> {
        serde_json::from_slice(&fs::read(storage.file_of(BUILDS, &name.full)).ok()?).ok()
    }

    pub(crate) fn write(&self, storage: &Storage, name: &Name) -> Result<(), String> {
        storage.write(BUILDS, &name.full, &serde_json::to_string(self).map_err(|e| e.to_string())?)
    }
}

/// The engines' images with this name, the one to test first.
pub(crate) fn candidates(
    storage: &Storage,
    name: &Name,
    is_built: bool,
    work: &Path,
) -> Result<Answers, String> {
    let mut answers = ask(name, is_built, work)?;
    if let Some(last) = LastBuild::read(storage, name) {
        for image in answers.images.iter_mut().filter(|image| image.id == last.id) {
            image.built = image.built.max(Time(last.began));
        }
    }
    sort_by_key(&mut answers.images, |image| std::cmp::Reverse(image.built));
    Ok(answers)
}
