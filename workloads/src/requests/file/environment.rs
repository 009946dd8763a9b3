//! The variables that are kept outside a file of requests: in the environment, in `.env`, and in the files of editors.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use ordeal_os::variables::{Format, Scope, Variables};
use serde_json::Value;

use super::input::read_text;
use super::template::path_in;
use crate::requests::exact;

/// Where editors keep variables by environment, the strongest first. Only the last is shared with others.
const FILES: [&str; 3] = ["http-client.env.json.user", "http-client.private.env.json", SHARED_FILE];
const SHARED_FILE: &str = "http-client.env.json";
/// The environments of those files that describe this machine, and the one that all others extend.
const LOCAL: [&str; 3] = ["local", "dev", "development"];
const COMMON: &str = "$shared";

/// The variables of a `.env`. One that is made from a variable without a value has that error.
type Dotenv = BTreeMap<String, Result<String, String>>;

pub(super) struct Environment<'a> {
    /// Those of the login come first.
    folders: Vec<&'a Path>,
    pub(super) process: &'a BTreeMap<String, String>,
    /// The environment that the file names.
    chosen: Option<&'a str>,
    dotenv: OnceCell<Result<Dotenv, String>>,
    files: OnceCell<Result<Vec<(PathBuf, Value)>, String>>,
}

/// A value in the files of editors.
pub(super) struct Setting {
    pub(super) value: String,
    pub(super) is_private: bool,
}

impl<'a> Environment<'a> {
    pub(super) fn new(
        folders: Vec<&'a Path>,
        process: &'a BTreeMap<String, String>,
        chosen: Option<&'a str>,
    ) -> Self {
        Environment { folders, process, chosen, dotenv: OnceCell::new(), files: OnceCell::new() }
    }

    /// The files with these names in the nearest folder that has any.
    fn nearest(&self, names: &[&str]) -> Vec<PathBuf> {
        let within = |folder: &Path| {
            Vec::from_iter(names.iter().map(|name| folder.join(name)).filter(|path| path.is_file()))
        };
        let all = self.folders.iter().flat_map(|folder| folder.ancestors());
        all.map(within).find(|found| !found.is_empty()).unwrap_or_default()
    }

    pub(super) fn in_dotenv(&self, name: &str) -> Result<Option<String>, String> {
        let read =
            || self.nearest(&[".env"]).first().map_or(Ok(Dotenv::new()), |path| self.read_dotenv(path));
        self.dotenv.get_or_init(read).as_ref()?.get(name).cloned().transpose()
    }

    fn read_dotenv(&self, path: &Path) -> Result<Dotenv, String> {
        let text = read_text(path)?;
        let read = |values| {
            let mut variables = Variables::of(values);
            let own = variables.read_file(&text, Format::Default, &mut Scope::new());
            own.map(|own| (own, variables.unset)).map_err(|why| format!("{}: {why}", path.display()))
        };
        let (own, unset) = read(self.process.clone())?;
        // The reader takes an unset variable as empty. A second reading shows which values have one.
        let mut marked = self.process.clone();
        marked.extend(unset.iter().map(|name| (name.clone(), "\0".to_owned())));
        let checked = own.into_iter().zip(read(marked)?.0).map(|((name, value), (_, marked))| {
            let why = format!(
                "in {}, {name} has a `$` that names no variable; put the value in single quotes",
                path.display()
            );
            (name, if marked.contains('\0') && !value.contains('\0') { Err(why) } else { Ok(value) })
        });
        Ok(checked.collect())
    }

    /// `is_origin`: whether only the path of the value matters, because it begins a URL.
    pub(super) fn in_files(&self, name: &str, is_origin: bool) -> Result<Option<Setting>, String> {
        let files =
            self.files.get_or_init(|| self.nearest(&FILES).into_iter().map(read_json).collect()).as_ref()?;
        let tables = files.iter().filter_map(|(_, all)| all.as_object()).flatten();
        let names =
            BTreeSet::from_iter(tables.map(|(name, _)| &**name).filter(|name| !name.starts_with('$')));
        let listed = Vec::from_iter(names.iter().copied()).join(", ");
        match self.chosen {
            Some(chosen) if names.contains(chosen) => return look_up(files, &[chosen], name),
            Some(chosen) => {
                return Err(format!("no {SHARED_FILE} has the environment `{chosen}`; there are: {listed}"));
            }
            None if names.is_empty() || LOCAL.iter().any(|it| names.contains(it)) => {
                return look_up(files, &LOCAL, name);
            }
            None => {}
        }
        let found: Vec<_> = names.iter().map(|it| look_up(files, &[it], name)).collect::<Result<_, _>>()?;
        let values = found.iter().flatten().map(|it| if is_origin { path_in(&it.value) } else { &it.value });
        if BTreeSet::from_iter(values).len() > 1
            || (!is_origin && found.iter().any(|it| it.is_some() != found[0].is_some()))
        {
            return Err(format!(
                "{{{{{name}}}}} differs between the environments {listed}; choose one with `# @environment NAME`"
            ));
        }
        Ok(found.into_iter().flatten().next())
    }
}

fn read_json(path: PathBuf) -> Result<(PathBuf, Value), String> {
    let text = read_text(&path)?;
    let strict =
        text.parse::<Value>().map_err(|error| format!("{} is not strict JSON: {error}", path.display()))?;
    Ok((path, exact::parse(&text).unwrap_or(strict)))
}

fn look_up(files: &[(PathBuf, Value)], environments: &[&str], name: &str) -> Result<Option<Setting>, String> {
    for (path, all) in files {
        match environments.iter().chain([&COMMON]).find_map(|environment| all[environment].get(name)) {
            None => {}
            Some(Value::Null | Value::Array(_) | Value::Object(_)) => {
                return Err(format!("in {}, {name} must be a string or a number", path.display()));
            }
            Some(value) => {
                return Ok(Some(Setting {
                    value: exact::unquoted(value),
                    is_private: !path.ends_with(SHARED_FILE),
                }));
            }
        }
    }
    Ok(None)
}
