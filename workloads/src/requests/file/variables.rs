//! Turns placeholders into the parts of a template: Ordeal's own, the file's variables, and those of the environment.

use ordeal_os::secrets::Naming;
use percent_encoding::utf8_percent_encode;
use serde_json_path::JsonPath;

use super::credentials::Credentials;
use super::environment::Environment;
use super::input::Files;
use super::syntax::Source;
use super::template::{
    Encoding, NOT_IN_URL, Part, Place, Reference, Syntax, Template, first_placeholder, origin_in, path_in,
    path_steps, push_text,
};

/// The most placeholders in one text, with those in its variables. It ends a variable that contains itself.
const PLACEHOLDERS_MAX: usize = 500;
const UUIDS: [&str; 5] = ["$uuid", "$guid", "$random.uuid", "$randomUUID", "$randomUuid"];

/// The value of a variable.
enum Definition {
    /// It may have placeholders.
    Text(String),
    /// A value that is not recorded, with a name for shell scripts. One that is `written` for the requests has its
    /// escapes already.
    Secret { name: String, value: String, is_written: bool },
}

/// A URL without its scheme and its host.
#[derive(Default)]
pub(super) struct Target {
    pub(super) template: Template,
    /// What stood before an `@` in the host.
    pub(super) login: Option<String>,
    /// The variables in place of the host that have no value.
    pub(super) unset: Vec<String>,
}

/// The variables as one request sees them.
pub(super) struct Variables<'a> {
    pub(super) source: &'a Source,
    pub(super) environment: &'a Environment<'a>,
    pub(super) files: &'a Files<'a>,
    /// The line of the request.
    pub(super) line: usize,
}

/// A text that is left to read.
#[derive(Clone, Default)]
struct Pending {
    text: String,
    /// The variable that it comes from, and whether `%` asked to encode that.
    variable: Option<String>,
    is_encoded: bool,
}

impl Variables<'_> {
    pub(super) fn expand(
        &self,
        text: &str,
        syntax: Syntax<'_>,
        secrets: &mut Credentials,
    ) -> Result<Template, String> {
        let mut template = Template::new();
        let mut is_in_string = false;
        // The last is read first.
        let mut pending = vec![Pending { text: text.to_owned(), ..Pending::default() }];
        for count in 0..PLACEHOLDERS_MAX {
            let Some(Pending { text, variable, is_encoded }) = pending.pop() else { return Ok(template) };
            let placeholder = first_placeholder(&text);
            let before = placeholder.map_or(&*text, |(before, ..)| before);
            self.files.spend(before.len() + size_of::<Part>())?;
            is_in_string ^= before.replace(r"\\", "").replace(r#"\""#, "").matches('"').count() % 2 == 1;
            match syntax {
                _ if is_encoded => push_text(&mut template, &Encoding::Percent.apply(before)),
                Syntax::Form => {
                    push_text(&mut template, &utf8_percent_encode(before, NOT_IN_URL).to_string());
                }
                _ => push_text(&mut template, before),
            }
            let Some((_, name, after)) = placeholder else { continue };
            pending.push(Pending { text: after.to_owned(), variable: variable.clone(), is_encoded });
            let is_encoded = is_encoded || name.starts_with('%');
            let name = name.trim_start_matches('%');
            let mut needs_escapes = syntax == Syntax::Json && is_in_string;
            let mut part = if UUIDS.contains(&name) {
                Part::Uuid {
                    is_per_key: variable.is_some(),
                    label: variable.clone().unwrap_or(count.to_string()),
                }
            } else if let Some(part) = self.own_part(name)? {
                part
            } else {
                match self.definition(name, false)?.ok_or_else(|| undefined(name))? {
                    Definition::Text(text) => {
                        pending.push(Pending { text, variable: Some(name.to_owned()), is_encoded });
                        continue;
                    }
                    Definition::Secret { name, value, is_written } => {
                        self.files.spend(value.len())?;
                        needs_escapes &= !is_written;
                        secrets.add(&name, &value, Naming::of(&name) == Naming::Credential)
                    }
                }
            };
            if let Part::Answer(reference) = &mut part {
                let header = if let Syntax::Header(header) = syntax { Some(header) } else { None };
                let mut names = header.into_iter().chain(variable.as_deref());
                reference.is_credential |= names.any(|name| Naming::of(name) == Naming::Credential);
            }
            template.push(match encoding(&part, syntax, is_encoded, needs_escapes) {
                Some(encoding) => Part::Encoded(encoding, Box::new(part)),
                None => part,
            });
        }
        Err("this request has too many placeholders; does a variable contain itself?".to_owned())
    }

    /// Variables for the host need no value.
    pub(super) fn target(&self, url: &str, secrets: &mut Credentials) -> Result<Target, String> {
        let mut target = Target::default();
        let mut url = url.to_owned();
        let mut path_start = None;
        for _ in 0..PLACEHOLDERS_MAX {
            url = match (first_placeholder(&url), url.split_once("://")) {
                // A variable in or directly after the host may have the beginning of the path.
                (Some((host, name, after)), _) if !host.contains(['/', '?']) => {
                    if let Some(Part::Answer(_)) = self.own_part(name)? {
                        path_start = Some(host.len());
                        break;
                    }
                    match self
                        .definition(name, !after.split('/').next().is_some_and(|it| it.contains('@')))?
                    {
                        Some(Definition::Secret { name, value, .. }) if !path_in(&value).is_empty() => {
                            target.template.push(secrets.add(&name, path_in(&value), false));
                            let slash = if value.ends_with('/') { "/" } else { "" };
                            let origin = host.to_owned() + origin_in(&value);
                            path_start = Some(origin.len());
                            url = [&origin, slash, after].concat();
                            break;
                        }
                        Some(Definition::Text(value) | Definition::Secret { value, .. }) => {
                            self.files.spend(value.len())?;
                            [host, &value, after].concat()
                        }
                        None => {
                            target.unset.push(name.to_owned());
                            [host, after].concat()
                        }
                    }
                }
                (_, Some((scheme, rest))) if !scheme.contains(['/', '?']) => rest.to_owned(),
                _ => break,
            };
        }
        let (origin, path) = url.split_at(path_start.or(url.find(['/', '?'])).unwrap_or(url.len()));
        target.login = origin.rsplit_once('@').map(|(login, _)| Encoding::FromPercent.apply(login));
        if let (Some(_), [name, ..]) = (&target.login, &target.unset[..]) {
            return Err(undefined(name));
        }
        let path =
            if path_start.is_some() { path.to_owned() } else { format!("/{}", path.trim_start_matches('/')) };
        // No client sends a fragment.
        let path = path.split('#').next().unwrap_or_default();
        target.template.extend(self.expand(path, Syntax::Url, secrets)?);
        Ok(target)
    }

    fn definition(&self, name: &str, is_origin: bool) -> Result<Option<Definition>, String> {
        let secret =
            |name: &str, value| Definition::Secret { name: name.to_owned(), value, is_written: false };
        let of_process = |name: &str| self.environment.process.get(name).cloned();
        if let Some(name) = name.strip_prefix("$dotenv ").map(str::trim) {
            let value = self.environment.in_dotenv(name)?.or_else(|| of_process(name));
            return Ok(value.map(|value| secret(name, value)));
        }
        if let Some(name) = name.strip_prefix("$processEnv ").or(name.strip_prefix("$env.")) {
            let (name, default) = name.split_once(":-").map_or((name, None), |(name, it)| (name, Some(it)));
            let name = name.trim();
            let value =
                of_process(name).map_or_else(|| self.environment.in_dotenv(name), |it| Ok(Some(it)))?;
            let value = value.filter(|value| default.is_none() || !value.is_empty());
            return Ok(value.or(default.map(str::to_owned)).map(|value| secret(name, value)));
        }
        let public = |value: String| {
            if Naming::of(name).hides(&value) && !value.contains("{{") {
                Definition::Secret { name: name.to_owned(), value, is_written: true }
            } else {
                Definition::Text(value)
            }
        };
        if let Some(value) = self.source.variable(name, self.line)? {
            return Ok(Some(public(value)));
        }
        Ok(match self.environment.in_files(name, is_origin)? {
            Some(setting) if setting.is_private && setting.value.contains("{{") => {
                return Err(format!(
                    "the private value of {{{{{name}}}}} has a placeholder; move that into the requests"
                ));
            }
            Some(setting) if setting.is_private => Some(secret(name, setting.value)),
            Some(setting) => Some(public(setting.value)),
            None => of_process(name).map(|value| secret(name, value)),
        })
    }

    fn own_part(&self, name: &str) -> Result<Option<Part>, String> {
        let (request, within) = match (name, name.split_once(".response."), name.split_once('.')) {
            ("key", ..) => return Ok(Some(Part::Key)),
            ("n", ..) => return Ok(Some(Part::N)),
            ("request_id", ..) => return Ok(Some(Part::RequestId)),
            (_, Some((request, within)), _) => (request, within.to_owned()),
            _ if name.contains(".request.") => {
                return Err(format!(
                    "{{{{{name}}}}} takes a value from a request; use a variable in both places"
                ));
            }
            // httpYac calls the body of an answer by the name of its request.
            (.., Some((request, path))) if self.source.is_only_a_request(request, name) => {
                (request, format!("body.{path}"))
            }
            _ => return Ok(None),
        };
        let place = place(&within)?;
        let naming = Naming::of(within.rsplit('.').next().unwrap_or_default());
        let is_credential = matches!(place, Place::Cookie(_)) || naming == Naming::Credential;
        Ok(Some(Part::Answer(Reference { request: request.to_owned(), place, is_credential })))
    }
}

/// `is_asked`: whether the placeholder has a `%`.
fn encoding(part: &Part, syntax: Syntax<'_>, is_asked: bool, needs_escapes: bool) -> Option<Encoding> {
    let place = match part {
        Part::Answer(reference) => Some(&reference.place),
        Part::Secret(_) => None,
        _ => return None,
    };
    match (place, syntax) {
        _ if is_asked => Some(Encoding::Percent),
        _ if needs_escapes => Some(Encoding::Json),
        (Some(Place::Form(_)), Syntax::Url | Syntax::Form) => Some(Encoding::Percent),
        (Some(Place::Cookie(_)), Syntax::Header(name)) if !name.eq_ignore_ascii_case("cookie") => {
            Some(Encoding::FromPercent)
        }
        _ => None,
    }
}

fn place(within: &str) -> Result<Place, String> {
    let wrong = |why: String| {
        format!(
            "`{within}` is not one value of an answer{why}; write `body.$.id`, `headers.ETag`, `cookies.NAME` or \
             `form.NAME`"
        )
    };
    Ok(match within.split_once('.').unwrap_or((within, "*")) {
        ("body", "*") => Place::Body(Vec::new()),
        ("body", path) if !path.starts_with('/') => {
            let path = if path.starts_with('$') { path.to_owned() } else { format!("$.{path}") };
            match path_steps(&path).filter(|steps| steps.iter().all(|step| step != "*")) {
                Some(steps) => Place::Body(steps),
                None => {
                    JsonPath::parse(&path).map_err(|error| wrong(format!(" ({error})")))?;
                    Place::Query(path)
                }
            }
        }
        ("headers", header) if header != "*" => Place::Header(header.to_lowercase()),
        ("cookies", cookie) if cookie != "*" => Place::Cookie(cookie.trim_end_matches(".value").to_owned()),
        ("form", field) if field != "*" => Place::Form(field.to_owned()),
        _ => return Err(wrong(String::new())),
    })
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
