//! Reads which image a service has, and turns its `build` into a command that docker and podman both understand.

use std::path::PathBuf;

use super::fields::Fields;
use super::paths::{is_remote, normal};
use super::project::Project;
use super::yaml::Node;

/// Keys with one value or a list, and the flag before each value.
const VALUES: [(&str, &str); 6] = [
    ("target", "--target"),
    ("network", "--network"),
    ("shm_size", "--shm-size"),
    ("tags", "-t"),
    ("cache_from", "--cache-from"),
    ("entitlements", "--allow"),
];
const SWITCHES: [(&str, &str); 2] = [("no_cache", "--no-cache"), ("pull", "--pull")];
/// Keys with names and values, their flags, and what joins the two.
const PAIRS: [(&str, &str, char); 3] =
    [("labels", "--label", '='), ("ssh", "--ssh", '='), ("extra_hosts", "--add-host", ':')];

impl Project<'_> {
    /// The image of a service, and the command that builds it in the project's folder.
    pub(super) fn image(
        &mut self,
        fields: &mut Fields,
        service: &str,
    ) -> Result<(String, Option<String>), String> {
        let image = fields.text("image")?;
        let mut build = match fields.take("build") {
            Node::Null => return Ok((image.ok_or("it has neither an `image` nor a `build`")?, None)),
            build => Fields::of_entry(build, "build", "context")?,
        };
        let image = image.unwrap_or_else(|| self.image_name(service));
        let context = self.context(build.text("context")?.as_deref().unwrap_or("."));
        let inline = build.text("dockerfile_inline")?;
        let file = match (build.text("dockerfile")?, &inline) {
            (Some(_), Some(_)) => {
                return Err("`build` has both `dockerfile` and `dockerfile_inline`: remove one".to_owned());
            }
            (None, Some(_)) => Some("-".to_owned()),
            (Some(file), None) if !is_remote(&context) => {
                Some(PathBuf::from(&context).join(file).display().to_string())
            }
            (file, None) => file,
        };
        let options = self.build_options(&mut build)?;
        let mut words = vec!["docker", "build", "-t", &image];
        words.extend(file.iter().flat_map(|file| ["-f", file]));
        words.extend(options.iter().flat_map(|(flag, value)| [*flag, value]));
        for (key, flag) in SWITCHES {
            words.extend((build.flag(key)? == Some(true)).then_some(flag));
        }
        words.push(&context);
        let command = shlex::try_join(words).map_err(|e| format!("`build`: {e}"))?;
        self.notes.ignore_rest(service, build);
        Ok((image, Some(command + &inline.as_deref().map(here_document).unwrap_or_default())))
    }

    fn image_name(&self, service: &str) -> String {
        format!("{}-{}", self.name, service.to_lowercase())
    }

    fn context(&self, text: &str) -> String {
        if is_remote(text) { text.to_owned() } else { normal(&self.folder.join(text)).display().to_string() }
    }

    /// The flags that have a value.
    fn build_options(&mut self, build: &mut Fields) -> Result<Vec<(&'static str, String)>, String> {
        let mut options = Vec::new();
        for (key, flag) in VALUES {
            options.extend(
                build.texts(key)?.into_iter().filter(|value| !value.is_empty()).map(|value| (flag, value)),
            );
        }
        for (name, value) in self.with_values(build.pairs("args")?)? {
            options.push(("--build-arg", format!("{name}={value}")));
        }
        for (key, flag, joint) in PAIRS {
            for (name, value) in build.pairs(key)? {
                options
                    .push((flag, value.text().map(|value| format!("{name}{joint}{value}")).unwrap_or(name)));
            }
        }
        for (name, value) in build.pairs("additional_contexts")? {
            let value =
                value.text().ok_or_else(|| format!("`build.additional_contexts`: {name} needs a path"))?;
            let context = match value.strip_prefix("service:") {
                Some(service) => format!("docker-image://{}", self.image_name(service)),
                None => self.context(value),
            };
            options.push(("--build-context", format!("{name}={context}")));
        }
        for secret in build.list("secrets")? {
            options.extend(self.build_secret(secret)?.map(|secret| ("--secret", secret)));
        }
        Ok(options)
    }

    /// Says where the engine finds a secret; the command never has its value. `None` if only a swarm has it.
    fn build_secret(&self, entry: Node) -> Result<Option<String>, String> {
        let mut entry = Fields::of_entry(entry, "build.secrets", "source")?;
        let name = entry.text("source")?.ok_or("`build.secrets` needs a `source`")?;
        let id = entry.text("target")?.unwrap_or_else(|| name.clone());
        let defined = self.files.get(&("secrets", name.clone()));
        let defined =
            defined.ok_or_else(|| format!("`{name}` is not among the `secrets` at the top of the file"))?;
        let place = |(key, kind): (&str, &str)| Some(format!("id={id},{kind}={}", defined.get(key)?.text()?));
        Ok([("file", "src"), ("environment", "env")].into_iter().find_map(place))
    }
}

/// Makes a text the input of a command. A text cannot contain its own digest, so it cannot end the document early.
fn here_document(text: &str) -> String {
    let end = ordeal_images::digest_of(text.as_bytes());
    format!(" <<'{end}'\n{}\n{end}\n", text.trim_end())
}
