//! Turns placeholders into the parts of a template: Ordeal's own, the file's variables, and those of the environment.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::Value;

use super::credentials::{Credentials, is_credential};
use super::syntax::read_text;
use super::template::{Part, Place, Reference, Template, json_path, push_text};

/// The most placeholders in one text, with those in its variables. It ends a variable that contains itself.
const PLACEHOLDERS_MAX: usize = 500;
const UUIDS: [&str; 5] = ["$uuid", "$guid", "$random.uuid", "$randomUUID", "$randomUuid"];
/// Where editors keep variables by environment. Later files take precedence, and the last is not shared with others.
const ENVIRONMENT_FILES: [&str; 2] = ["http-client.env.json", "http-client.private.env.json"];
/// The environments of those files that may describe this machine.
const LOCAL_ENVIRONMENTS: [&str; 4] = ["$shared", "development", "dev", "local"];

/// The value of a variable.
enum Definition {
    /// It may have placeholders.
    Text(String),
    /// A name for shell scripts, and a value that is not recorded.
    Secret(String, String),
}

pub(super) struct Variables<'a> {
    of_file: &'a BTreeMap<String, String>,
    folder: &'a Path,
    environment: &'a dyn Fn(&str) -> Option<String>,
}

impl<'a> Variables<'a> {
    pub(super) fn new(
        of_file: &'a BTreeMap<String, String>,
        folder: &'a Path,
        environment: &'a dyn Fn(&str) -> Option<String>,
    ) -> Self {
        Variables { of_file, folder, environment }
    }

    pub(super) fn expand(&self, text: &str, credentials: &mut Credentials) -> Result<Template, String> {
        let mut template = Template::new();
        // What is left to read, last first, each with the variable that it comes from.
        let mut pending = vec![(text.to_owned(), None::<String>)];
        for count in 0..PLACEHOLDERS_MAX {
            let Some((text, variable)) = pending.pop() else { return Ok(template) };
            let Some((before, name, after)) = first_placeholder(&text) else {
                push_text(&mut template, &text);
                continue;
            };
            push_text(&mut template, before);
            pending.push((after.to_owned(), variable.clone()));
            if UUIDS.contains(&name) {
                let is_per_key = variable.is_some();
                template.push(Part::Uuid { label: variable.unwrap_or(count.to_string()), is_per_key });
            } else if let Some(part) = own_part(name)? {
                template.push(part);
            } else {
                match self.definition(name).ok_or_else(|| undefined(name))? {
                    Definition::Text(value) => pending.push((value, Some(name.to_owned()))),
                    Definition::Secret(name, value) => template.push(credentials.add(&name, &value)),
                }
            }
        }
        Err("this request has too many placeholders; does a variable contain itself?".to_owned())
    }

    /// A URL from its path on. Variables for the host need no value.
    pub(super) fn without_origin(&self, url: &str) -> String {
        let mut url = url.to_owned();
        for _ in 0..PLACEHOLDERS_MAX {
            url = match (first_placeholder(&url), url.split_once("://")) {
                // A variable in or directly after the host may have the beginning of the path.
                (Some((host, name, after)), _) if !host.contains(['/', '?']) => match self.definition(name) {
                    _ if name.contains(".response.") => return url[host.len()..].to_owned(),
                    Some(Definition::Text(value) | Definition::Secret(_, value)) => {
                        [host, &value, after].concat()
                    }
                    None => [host, after].concat(),
                },
                (_, Some((scheme, rest))) if !scheme.contains(['/', '?']) => rest.to_owned(),
                _ => break,
            };
        }
        let path = &url[url.find(['/', '?']).unwrap_or(url.len())..];
        format!("/{}", path.trim_start_matches('/'))
    }

    fn definition(&self, name: &str) -> Option<Definition> {
        let secret = |name: &str, value| Definition::Secret(name.to_owned(), value);
        if let Some(name) = ["$processEnv ", "$env.", "$dotenv "].iter().find_map(|it| name.strip_prefix(it))
        {
            let name = name.trim();
            return Some(secret(name, (self.environment)(name).or_else(|| self.in_dotenv(name))?));
        }
        let [shared, private] = ENVIRONMENT_FILES;
        let public = |value: String| {
            if is_credential(name) && !value.contains("{{") {
                secret(name, value)
            } else {
                Definition::Text(value)
            }
        };
        let of_file = self.of_file.get(name).cloned().map(public);
        of_file
            .or_else(|| Some(secret(name, self.in_environment_file(private, name)?)))
            .or_else(|| self.in_environment_file(shared, name).map(public))
            .or_else(|| Some(secret(name, (self.environment)(name)?)))
    }

    fn in_dotenv(&self, name: &str) -> Option<String> {
        let text = read_text(&self.folder.join(".env")).ok()?;
        let lines = text.lines().filter_map(|line| line.trim_start_matches("export ").split_once('='));
        let (_, value) = lines.rev().find(|(own, _)| own.trim() == name)?;
        Some(value.trim().trim_matches(['"', '\'']).to_owned())
    }

    fn in_environment_file(&self, file: &str, name: &str) -> Option<String> {
        let all: Value = read_text(&self.folder.join(file)).ok()?.parse().ok()?;
        let value = LOCAL_ENVIRONMENTS.iter().rev().find_map(|environment| all[environment].get(name))?;
        Some(value.as_str().map_or(value.to_string(), str::to_owned))
    }
}

/// The text before the first placeholder, its name, and the text after it.
fn first_placeholder(text: &str) -> Option<(&str, &str, &str)> {
    let end = text.find("{{").and_then(|first| Some(first + text[first..].find("}}")?))?;
    // JSON may have a brace of its own before it.
    let start = text[..end].rfind("{{")?;
    Some((&text[..start], text[start + 2..end].trim(), &text[end + 2..]))
}

fn own_part(name: &str) -> Result<Option<Part>, String> {
    let Some((request, within)) = name.split_once(".response.") else {
        return Ok(match name {
            "key" => Some(Part::Key),
            "n" => Some(Part::N),
            "request_id" => Some(Part::RequestId),
            _ => None,
        });
    };
    let place = match within.split_once('.').unwrap_or((within, "*")) {
        ("body", "*") => Place::Body(Vec::new()),
        ("body", path) if !path.contains(['*', '/']) => Place::Body(json_path(path)?),
        ("headers", header) => Place::Header(header.to_lowercase()),
        ("cookies", cookie) => Place::Cookie(cookie.trim_end_matches(".value").to_owned()),
        _ => {
            return Err(format!(
                "`{within}` is not one value of an answer; write `body.$.id`, `headers.ETag` or `cookies.NAME`"
            ));
        }
    };
    let is_credential = matches!(place, Place::Cookie(_)) || is_credential(within);
    Ok(Some(Part::Answer(Reference { request: request.to_owned(), place, is_credential })))
}

fn undefined(name: &str) -> String {
    let is_of_environment = ["$processEnv", "$env", "$dotenv"].iter().any(|it| name.starts_with(it));
    let remedy = if is_of_environment {
        "set that variable of the environment".to_owned()
    } else if name.starts_with('$') {
        "a replay must send the same values, so write a constant, {{key}}, {{n}} or {{$uuid}}".to_owned()
    } else {
        format!("add a line `@{name} = …`, or set it in the environment")
    };
    format!("{{{{{name}}}}} has no value; {remedy}")
}
