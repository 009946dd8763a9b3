//! Reads the volumes, secrets and configs of a service.

use std::collections::BTreeSet;
use std::path::Path;

use ordeal_core::MissingFeature;

use super::fields::Fields;
use super::project::Project;
use super::yaml::Node;

/// How the paths of the sockets of container engines end.
const ENGINE_SOCKETS: [&str; 4] = ["docker.sock", "podman.sock", "containerd.sock", "docker_engine"];

/// The files that a service gets besides those of its image.
#[derive(Default)]
pub(super) struct Mounts {
    pub(super) volumes: Vec<Mounted>,
    /// Paths with their contents.
    pub(super) texts: Vec<(String, String)>,
    /// Paths of such texts with their permissions.
    pub(super) modes: Vec<(String, u32)>,
    pub(super) tmpfs: BTreeSet<String>,
    /// Whether all other files are read-only.
    pub(super) read_only: bool,
    pub(super) lacks: BTreeSet<MissingFeature>,
}

/// A volume of a service.
pub(super) struct Mounted {
    /// A path of this machine or a name; `None` for an anonymous volume.
    pub(super) source: Option<String>,
    pub(super) at: String,
    pub(super) read_only: bool,
    /// Whether Docker would create its source. Once it is checked, only if that is read-only and missing.
    pub(super) optional: bool,
}

impl Mounted {
    pub(super) fn is_of_host(&self) -> bool {
        self.source.as_ref().is_some_and(|source| source.starts_with(['.', '/']))
    }
}

impl Project<'_> {
    pub(super) fn mounts(&mut self, fields: &mut Fields, service: &str) -> Result<Mounts, String> {
        let mut mounts = Mounts { read_only: fields.flag("read_only")? == Some(true), ..Mounts::default() };
        let tmpfs = fields.texts("tmpfs")?;
        mounts.tmpfs.extend(tmpfs.iter().filter_map(|entry| entry.split(':').next()).map(str::to_owned));
        for volume in fields.list("volumes")? {
            let mounted = match volume {
                Node::Text(short) => Some(short_form(&short)?),
                long => self.long_form(Fields::of(long, "volumes")?, service, &mut mounts)?,
            };
            let Some(mounted) = mounted else { continue };
            let source = mounted.source.clone().unwrap_or_default();
            if mounted.is_of_host() && ENGINE_SOCKETS.iter().any(|socket| source.ends_with(socket)) {
                let note = format!(
                    "{source} is not mounted, because a run has no container engine; if the service needs one, leave it \
                     out with --without"
                );
                self.notes.note(service, &note);
                mounts.lacks.insert(MissingFeature::Engine);
                continue;
            }
            let kind = self
                .files
                .get(&("volumes", source))
                .and_then(|it| it.get("driver_opts")?.get("type")?.text());
            mounts.lacks.extend((kind == Some("tmpfs")).then_some(MissingFeature::VolumeOptions));
            mounts.volumes.push(self.checked(mounted, service)?);
        }
        for at in &mounts.tmpfs {
            if !at.starts_with('/') || Path::new(at).file_name().is_none() {
                return Err(format!("the tmpfs `{at}` must be an absolute path below `/`"));
            }
            self.notes.note(service, &format!("{at} is a tmpfs, so each restart empties it"));
        }
        for (kind, folder) in [("secrets", "/run/secrets"), ("configs", "/")] {
            for entry in fields.list(kind)? {
                let mut entry = Fields::of_entry(entry, kind, "source")?;
                let name =
                    entry.text("source")?.ok_or_else(|| format!("an entry of `{kind}` needs a `source`"))?;
                let at = Path::new(folder).join(entry.text("target")?.as_ref().unwrap_or(&name));
                let at = at.display().to_string();
                self.file(kind, &name, at.clone(), service, &mut mounts)?;
                // Under Compose too, a `file` keeps its own mode.
                if mounts.texts.last().is_some_and(|(path, _)| *path == at)
                    && let Some(mode) = entry.peek("mode").and_then(mode)
                {
                    entry.take("mode");
                    mounts.modes.push((at, mode));
                }
                self.notes.ignore_rest(service, entry);
            }
        }
        Ok(mounts)
    }

    fn long_form(
        &mut self,
        mut volume: Fields,
        service: &str,
        mounts: &mut Mounts,
    ) -> Result<Option<Mounted>, String> {
        let at = volume.text("target")?.ok_or("an entry of `volumes` needs a `target`")?;
        let source = match (volume.text("type")?.as_deref(), volume.text("source")?) {
            (Some("bind"), Some(path)) => Some(as_path(path)),
            (None | Some("volume"), source) => source,
            (Some("tmpfs"), _) => {
                mounts.tmpfs.insert(at);
                return Ok(None);
            }
            (Some(kind), _) => {
                return Err(format!(
                    "the volume {at} of the type `{kind}` cannot work: use `bind` with a `source`, or `volume`"
                ));
            }
        };
        let read_only = volume.flag("read_only")?.unwrap_or(false);
        let option = |kind, name| volume.peek(kind)?.get(name)?.text();
        let optional = option("bind", "create_host_path") != Some("false");
        if option("volume", "nocopy") == Some("true") || option("volume", "subpath").is_some() {
            mounts.lacks.insert(MissingFeature::VolumeOptions);
        }
        self.notes.ignore_rest(service, volume);
        Ok(Some(Mounted { source, at, read_only, optional }))
    }

    /// A secret or a config.
    fn file(
        &mut self,
        kind: &'static str,
        name: &str,
        at: String,
        service: &str,
        mounts: &mut Mounts,
    ) -> Result<(), String> {
        let defined = self.files.get(&(kind, name.to_owned()));
        let defined =
            defined.ok_or_else(|| format!("`{name}` is not among the `{kind}` at the top of the file"))?;
        let [file, variable, content] = ["file", "environment", "content"]
            .map(|key| defined.get(key).and_then(Node::text).map(str::to_owned));
        self.variables.spend([&file, &variable, &content].into_iter().flatten().map(String::len).sum())?;
        let is_secret = kind == "secrets";
        if let Some(file) = file {
            let mounted = self.checked(
                Mounted { source: Some(as_path(file)), at, read_only: true, optional: false },
                service,
            )?;
            let path = self.folder.join(mounted.source.as_deref().unwrap_or_default());
            self.variables.spend(self.secrets.file(name, &path, is_secret))?;
            mounts.volumes.push(mounted);
            return Ok(());
        }
        let text = if let Some(variable) = variable {
            self.variables
                .get(&variable)?
                .ok_or_else(|| format!("`{name}` needs the variable {variable}: set it"))?
        } else {
            let why = || {
                format!(
                    "`{name}` of the `{kind}` cannot work: only an engine has external ones; give it a `file`"
                )
            };
            content.ok_or_else(why)?
        };
        self.secrets.contents(name, &text, is_secret);
        mounts.texts.push((at, text));
        Ok(())
    }

    /// Refuses what cannot be mounted, and gives the same source one spelling.
    fn checked(&mut self, mut mounted: Mounted, service: &str) -> Result<Mounted, String> {
        mounted.source = mounted.source.map(|source| self.at_home(&source)).transpose()?;
        let Some(source) = mounted.source.clone().filter(|_| mounted.is_of_host()) else {
            return Ok(Mounted { optional: false, ..mounted });
        };
        let path = Path::new(&source);
        let is_system =
            path.parent().is_none() || ["/proc", "/sys", "/dev"].iter().any(|it| path.starts_with(it));
        if is_system && !mounted.read_only {
            return Err(format!(
                "the volume {source} cannot work: a run does not change this machine; add `:ro`"
            ));
        }
        let is_missing = !self.folder.join(path).exists();
        mounted.optional &= is_missing && mounted.read_only;
        if is_missing {
            let then = if mounted.read_only && !mounted.optional {
                "create it before a run"
            } else {
                "the volume starts empty"
            };
            self.notes.note(service, &format!("{source} does not exist; {then}"));
        } else if !mounted.read_only {
            self.notes.note(
                service,
                "writable files and folders of this machine are copied for each run, and stay unchanged",
            );
        }
        let own = path.strip_prefix(self.folder).map(|own| Path::new(".").join(own));
        let path: std::path::PathBuf = own.as_deref().unwrap_or(path).components().collect();
        Ok(Mounted { source: Some(path.display().to_string()), ..mounted })
    }
}

fn short_form(text: &str) -> Result<Mounted, String> {
    let (source, at, flags) = match text.split(':').collect::<Vec<_>>()[..] {
        [at] => (None, at, ""),
        [at, flags] if !flags.starts_with('/') && at.starts_with('/') => (None, at, flags),
        [source, at] if !source.is_empty() => (Some(source), at, ""),
        [source, at, flags] if !source.is_empty() => (Some(source), at, flags),
        _ => {
            return Err(format!(
                "the volume `{text}` is not of the form SOURCE:/path; is a variable not set?"
            ));
        }
    };
    let read_only = flags.split(',').any(|flag| flag == "ro");
    Ok(Mounted { source: source.map(str::to_owned), at: at.to_owned(), read_only, optional: true })
}

/// Permissions are octal, except as a number without a leading zero.
fn mode(value: &Node) -> Option<u32> {
    let mode = match value {
        Node::Bare(number) if !number.starts_with('0') => number.parse(),
        value => u32::from_str_radix(value.text()?.trim_start_matches("0o"), 8),
    };
    mode.ok().map(|mode| mode & 0o777)
}

/// A path that cannot be taken for the name of a volume.
fn as_path(path: String) -> String {
    if path.starts_with(['.', '/', '~']) { path } else { format!("./{path}") }
}
