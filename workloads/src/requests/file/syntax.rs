//! Splits a `.http` file into its blocks. Placeholders stay text here.

use std::collections::BTreeMap;

use hyper::header::HeaderName;
use ordeal_core::{KnownCause, arguments, names};
use ordeal_os::text::invisible;

use super::input::{Files, Flaw, Line};
use super::limit::{self, Limit};
use super::model::Kind;
use super::template::{Syntax, path_steps};
use super::{curl, handlers};

const REQUESTS_MAX: usize = 500;
const SETTLE_MS_MAX: u64 = 60_000;
const DIRECTIVES: [&str; 16] = [
    "name",
    "once",
    "setup",
    "read",
    "strict",
    "keyed",
    "ignore",
    "unordered",
    "never",
    "header",
    "settle",
    "known",
    "parent",
    "allow",
    "disabled",
    "environment",
];
/// The directives of editors that would change what is sent. Ordeal skips their others, such as `@no-redirect`.
const UNSUPPORTED: [&str; 6] = ["prompt", "import", "loop", "graphql", "jq", "no-auto-encoding"];
const OWN_PLACEHOLDERS: [&str; 3] = ["key", "n", "request_id"];
/// What editors write in place of a method for other protocols.
const PROTOCOLS: [&str; 7] = ["GRAPHQL", "GRPC", "WEBSOCKET", "WS", "SSE", "MQTT", "AMQP"];
/// The client sets these itself.
const OWN_HEADERS: [&str; 4] = ["content-length", "transfer-encoding", "connection", "accept-encoding"];
/// The schemes of `Authorization` for which an editor computes the header.
const COMPUTED_SCHEMES: [&str; 6] = ["digest", "aws", "cognito", "ntlm", "oauth2", "openid"];

/// A request as it is written.
#[derive(Debug, Default)]
pub(super) struct Block {
    pub(super) name: String,
    pub(super) line: usize,
    /// The kind that a directive gives it.
    pub(super) mark: Option<Kind>,
    pub(super) is_strict: bool,
    pub(super) has_no_cookie_jar: bool,
    pub(super) is_vouched_for: bool,
    is_disabled: bool,
    is_curl: bool,
    pub(super) ignored: Vec<Vec<String>>,
    pub(super) unordered: Vec<Vec<String>>,
    pub(super) limits: Vec<Limit>,
    pub(super) method: String,
    pub(super) url: String,
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: String,
}

impl Block {
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| &**value)
    }

    fn add_missing_header(&mut self, (name, value): &(String, String)) {
        if self.header(name).is_none() {
            self.headers.push((name.clone(), value.clone()));
        }
    }

    fn looks_like_json(&self) -> bool {
        self.body.starts_with(['{', '[']) && !self.body.starts_with("{{")
    }

    pub(super) fn body_syntax(&self) -> Syntax<'static> {
        let content_type = self.header("Content-Type").unwrap_or_default();
        if content_type.contains("json") || self.looks_like_json() {
            Syntax::Json
        } else if content_type.contains("x-www-form-urlencoded") {
            // Unlike an editor, curl encodes nothing unasked.
            if self.is_curl { Syntax::Url } else { Syntax::Form }
        } else {
            Syntax::Plain
        }
    }
}

/// A variable that a script sets.
#[derive(Debug)]
struct Setter {
    line: usize,
    /// The placeholder that has the same value, if there is one.
    placeholder: Option<String>,
}

#[derive(Debug, Default)]
pub(super) struct Source {
    pub(super) blocks: Vec<Block>,
    variables: BTreeMap<String, String>,
    setters: BTreeMap<String, Vec<Setter>>,
    /// The lines of the scripts that do more than Ordeal understands.
    pub(super) skipped_scripts: Vec<usize>,
    pub(super) settle_ms: u64,
    pub(super) known: Vec<KnownCause>,
    /// For a drafting, the values of parameters in paths.
    pub(super) parents: BTreeMap<String, String>,
    /// For a drafting, the steps of paths whose words are no reason to skip a write.
    pub(super) allowed: Vec<String>,
    pub(super) environment: Option<String>,
    /// What applies to all requests.
    headers: Vec<(String, String)>,
    ignored: Vec<Vec<String>>,
    unordered: Vec<Vec<String>>,
}

impl Source {
    /// Adds the blocks of a file. Its `@header` lines go before those of earlier files.
    pub(super) fn add(&mut self, text: &str, files: &Files<'_>) -> Result<(), Flaw> {
        let lines = Vec::from_iter((1..).zip(text.lines()));
        let earlier_headers = std::mem::take(&mut self.headers);
        for lines in lines.chunk_by(|_, (_, next)| !next.trim_start().starts_with("###")) {
            self.add_block(lines, files).map_err(|mut flaw| {
                let line = lines.iter().find(|(number, _)| Some(*number) == flaw.line);
                flaw.why.extend(line.and_then(|(_, line)| invisible(line)).map(|hint| format!("; {hint}")));
                flaw
            })?;
        }
        self.headers.extend(earlier_headers);
        Ok(())
    }

    /// Gives each block what applies to all.
    pub(super) fn complete(&mut self, files: &Files<'_>) -> Result<(), Flaw> {
        let json = ("Content-Type".to_owned(), "application/json".to_owned());
        let common_bytes = size_of::<String>()
            * (self.headers.len().pow(2) + self.ignored.concat().len() + self.unordered.concat().len())
            + self.headers.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
        for block in &mut self.blocks {
            files.spend(common_bytes).map_err(Flaw::at(block.line))?;
            self.headers.iter().for_each(|header| block.add_missing_header(header));
            if block.looks_like_json() && !block.is_curl {
                block.add_missing_header(&json);
            }
            block.headers.retain(|(name, _)| !OWN_HEADERS.contains(&&*name.to_lowercase()));
            block.ignored.extend(self.ignored.clone());
            block.unordered.extend(self.unordered.clone());
        }
        Ok(())
    }

    /// The value of a variable for the request in this line. The last script before it goes first.
    pub(super) fn variable(&self, name: &str, line: usize) -> Result<Option<String>, String> {
        let setters = self.setters.get(name).map_or(&[][..], Vec::as_slice);
        match setters.iter().rfind(|it| it.line < line).or(setters.first()) {
            None => Ok(self.variables.get(name).cloned()),
            Some(Setter { placeholder: Some(placeholder), .. }) => Ok(Some(placeholder.clone())),
            Some(Setter { line, .. }) => Err(format!(
                "the script in line {line} computes {{{{{name}}}}}, but Ordeal runs no scripts; write a constant, \
                 {{{{key}}}}, or a value of an answer as in `client.global.set(\"{name}\", response.body.id)`"
            )),
        }
    }

    /// Whether a request has this name, and no variable has that of the placeholder.
    pub(super) fn is_only_a_request(&self, name: &str, placeholder: &str) -> bool {
        self.blocks.iter().any(|block| block.name == name) && !self.variables.contains_key(placeholder)
    }

    fn add_block(&mut self, lines: &[Line<'_>], files: &Files<'_>) -> Result<(), Flaw> {
        let (lines, scripts) = handlers::split(lines, files)?;
        let is_content = |(_, line): &Line<'_>| !is_aside(line);
        let start = lines.iter().position(is_content).unwrap_or(lines.len());
        let end = lines.iter().rposition(is_content).map_or(start, |last| last + 1);
        let body_start = (start..end).find(|&at| lines[at].1.trim().is_empty()).unwrap_or(end);
        let mut block = Block::default();
        for (at, &(number, line)) in
            lines.iter().enumerate().filter(|(at, _)| !(body_start..end).contains(at))
        {
            let line = line.trim();
            if let Some(title) = line.strip_prefix("###") {
                title.clone_into(&mut block.name);
            } else if let Some(comment) = comment(line) {
                self.take_directive(comment, &mut block, at > start).map_err(Flaw::at(number))?;
            } else if let Some((name, value)) = definition(line) {
                if OWN_PLACEHOLDERS.contains(&name) {
                    let why =
                        format!("Ordeal fills in {{{{{name}}}}} itself; rename this variable, or remove it");
                    return Err(Flaw::at(number)(why));
                }
                self.variables.insert(name.to_owned(), value.to_owned());
            }
        }
        if start == end {
            if !block.limits.is_empty() {
                return Err(Flaw::at(lines[0].0)(limit::ONLY_FOR_READS.to_owned()));
            }
            self.ignored.extend(block.ignored);
            self.unordered.extend(block.unordered);
        } else if !block.is_disabled {
            block.line = lines[start].0;
            read_request(&mut block, &lines[start..body_start], &lines[body_start..end], files)?;
            self.add_request(block, scripts)?;
        }
        Ok(())
    }

    /// Names it by its title as one word, or else by its method.
    fn add_request(&mut self, mut block: Block, scripts: Vec<handlers::Script>) -> Result<(), Flaw> {
        if self.blocks.len() == REQUESTS_MAX {
            let why = format!("a file may have at most {REQUESTS_MAX} requests; keep those of one object");
            return Err(Flaw::at(block.line)(why));
        }
        let name = as_one_word(&block.name);
        block.name = if name.is_empty() { block.method.to_lowercase() } else { name };
        if self.blocks.iter().any(|other| other.name == block.name) {
            block.name = format!("{}-{}", block.name, block.line);
        }
        for handlers::Script { line, variables, has_more } in scripts {
            for (name, place) in variables {
                let placeholder = place.map(|place| format!("{{{{{}.response.{place}}}}}", block.name));
                self.setters.entry(name).or_default().push(Setter { line, placeholder });
            }
            if has_more {
                self.skipped_scripts.push(line);
            }
        }
        self.blocks.push(block);
        Ok(())
    }

    /// `is_late`: whether it stands below its request, where editors do not look for it.
    fn take_directive(&mut self, comment: &str, block: &mut Block, is_late: bool) -> Result<(), String> {
        let Some(directive) = comment.strip_prefix('@') else { return Ok(()) };
        let (name, value) =
            directive.split_once(|c: char| c.is_whitespace() || c == '=').unwrap_or((directive, ""));
        let value = value.trim_start_matches(|c: char| c.is_whitespace() || c == '=');
        match name {
            "header" => self.headers.push(header(value)?),
            "known" => {
                let cause = value.trim().trim_matches('\'').parse();
                self.known.push(cause.map_err(|error| format!("`@known`: {error}"))?);
            }
            "parent" => {
                let is_word = |text: &str| !text.is_empty() && as_one_word(text) == text;
                let pair = value.split_once('=').map(|(name, value)| (name.trim(), value.trim()));
                let pair = pair.filter(|(name, value)| is_word(name) && is_word(value));
                let (name, value) =
                    pair.ok_or("`@parent` needs a parameter and one word, such as `project = default`")?;
                self.parents.insert(name.to_owned(), value.to_owned());
            }
            "allow" if value.is_empty() => {
                return Err("`@allow` needs steps of paths, such as `users groups`".to_owned());
            }
            "allow" => self.allowed.extend(value.split_whitespace().map(str::to_owned)),
            "environment" => self.environment = Some(value.to_owned()),
            "settle" => {
                let ms =
                    arguments::time_us(value).map(|us| us.div_ceil(1_000)).filter(|ms| *ms <= SETTLE_MS_MAX);
                self.settle_ms = ms.ok_or("`@settle` needs a time of up to a minute, such as `60ms`")?;
            }
            _ if is_late && name != "name" && DIRECTIVES.contains(&name) => {
                return Err(format!("`@{name}` must stand between `###` and the first line of its request"));
            }
            _ if is_late => {}
            "name" => value.clone_into(&mut block.name),
            "once" => block.mark = Some(Kind::Once),
            "setup" => block.mark = Some(Kind::Setup),
            "read" => block.mark = Some(Kind::Read),
            "strict" => block.is_strict = true,
            "keyed" => block.is_vouched_for = true,
            "disabled" => block.is_disabled = true,
            "no-cookie-jar" => block.has_no_cookie_jar = true,
            "ignore" => block.ignored.push(path_after(name, value)?),
            "unordered" => block.unordered.push(path_after(name, value)?),
            "never" => block.limits.push(Limit::parse(value)?),
            _ if block.is_disabled => {}
            _ if UNSUPPORTED.contains(&name) => {
                return Err(format!("Ordeal has no `@{name}`; remove it, or put `# @disabled` above it"));
            }
            // A misspelt one would silently change the test.
            _ if DIRECTIVES.iter().any(|own| strsim::osa_distance(&name.to_lowercase(), own) <= 1) => {
                return Err(format!(
                    "there is no `@{name}`{}",
                    names::meant(&name.to_lowercase(), DIRECTIVES)
                ));
            }
            _ => {}
        }
        Ok(())
    }
}

/// The form that a title has in the name of a request.
pub(super) fn as_one_word(title: &str) -> String {
    let words = title.split(|c: char| !c.is_alphanumeric() && !"-_".contains(c));
    Vec::from_iter(words.filter(|word| !word.is_empty())).join("-")
}

fn path_after(directive: &str, text: &str) -> Result<Vec<String>, String> {
    path_steps(text)
        .ok_or(format!("`@{directive}` needs a path that names each step, such as `$.items[*].views`"))
}

fn comment(line: &str) -> Option<&str> {
    line.strip_prefix('#').or(line.strip_prefix("//")).map(str::trim)
}

/// The name and the value in a line such as `@id = 7`.
fn definition(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.strip_prefix('@')?.split_once('=')?;
    (!name.trim().contains(char::is_whitespace)).then(|| (name.trim(), value.trim()))
}

/// Whether a line before or after a request is no part of it. `>>` and `<>` name files with saved answers.
fn is_aside(line: &str) -> bool {
    let line = line.trim();
    line.is_empty()
        || comment(line).is_some()
        || definition(line).is_some()
        || line.starts_with(">>")
        || line.starts_with("<> ")
}

/// `head` begins with the request line, and ends before the first empty line.
fn read_request(
    block: &mut Block,
    head: &[Line<'_>],
    rest: &[Line<'_>],
    files: &Files<'_>,
) -> Result<(), Flaw> {
    let flaw = Flaw::at(block.line);
    let first = head[0].1.trim();
    if first.starts_with("curl ") {
        let command = Vec::from_iter(head.iter().chain(rest).map(|(_, line)| *line)).join("\n");
        let pasted = curl::parse(&command, files).map_err(&flaw)?;
        block.headers =
            pasted.headers.iter().map(|it| header(it)).collect::<Result<_, _>>().map_err(&flaw)?;
        block.method = pasted.method;
        block.url = pasted.url;
        block.body = pasted.body;
        block.is_curl = true;
        return Ok(());
    }
    (block.method, block.url) = request_line(first).map_err(&flaw)?;
    for &(number, line) in head[1..].iter().filter(|(_, line)| !is_aside(line)) {
        let is_open = block.url.ends_with(['?', '&']) && header(line).is_err();
        if block.headers.is_empty() && (is_open || line.trim_start().starts_with(['?', '&', '/'])) {
            block.url += without_version(line.trim());
        } else {
            block.headers.push(header(line).map_err(Flaw::at(number))?);
        }
    }
    if block.header("X-Request-Type").is_some_and(|it| it.eq_ignore_ascii_case("graphql")) {
        return Err(flaw(r#"write the GraphQL query as JSON: {"query": "…"}"#.to_owned()));
    }
    block.body = body(rest, block.header("Content-Type").unwrap_or_default(), files)?;
    Ok(())
}

fn without_version(url: &str) -> &str {
    url.rsplit_once(" HTTP/").map_or(url, |(url, _)| url.trim_end())
}

/// The method, which may be left out for a `GET`, and the URL.
fn request_line(line: &str) -> Result<(String, String), String> {
    let is_method = |word: &str| word.bytes().all(|byte| byte.is_ascii_alphabetic());
    let (method, url) =
        line.split_once([' ', '\t']).filter(|(word, _)| is_method(word)).unwrap_or(("GET", line));
    let method = method.to_uppercase();
    let url = without_version(url.trim());
    if PROTOCOLS.contains(&&*method) {
        return Err(format!(
            "Ordeal sends only HTTP requests, not {method}; write it as a POST, or remove it"
        ));
    }
    let start = url.split(' ').next().unwrap_or_default();
    if !start.contains(['/', '{', ':']) || ["IMPORT", "RUN"].contains(&&*method) {
        return Err("expected a request such as `GET /orders/{{key}}`; a comment begins with `#`".to_owned());
    }
    Ok((method, url.to_owned()))
}

fn header(line: &str) -> Result<(String, String), String> {
    let pair = line.split_once(':').map(|(name, value)| (name.trim(), value.trim()));
    let Some((name, value)) = pair.filter(|(name, _)| HeaderName::try_from(*name).is_ok()) else {
        return Err(
            "expected a header such as `Accept: text/plain`; an empty line must precede the body".to_owned()
        );
    };
    let scheme = value.split(' ').next().unwrap_or_default();
    if name.eq_ignore_ascii_case("authorization") && COMPUTED_SCHEMES.contains(&&*scheme.to_lowercase()) {
        return Err(format!("Ordeal does not compute a login by {scheme}; use `Basic`, or a token"));
    }
    Ok((name.to_owned(), value.to_owned()))
}

/// As in editors, a line that is a comment is no part of the body, unless it comes from another file.
fn body(lines: &[Line<'_>], content_type: &str, files: &Files<'_>) -> Result<String, Flaw> {
    let lines = lines.iter().filter(|(_, line)| comment(line.trim_start()).is_none());
    let is_form = content_type.contains("x-www-form-urlencoded");
    let mut texts = Vec::new();
    for &(number, line) in lines.skip_while(|(_, line)| line.trim().is_empty()) {
        let is_continued =
            |last: &String| !last.trim_end().ends_with(['&', '=']) && !line.trim_start().starts_with('&');
        if is_form && line.contains('=') && texts.last().is_some_and(is_continued) {
            return Err(Flaw::at(number)("a further field of a form must begin with `&`".to_owned()));
        }
        texts.push(match line.strip_prefix("< ").or(line.strip_prefix("<@ ")) {
            Some(name) => files.read(name).map_err(Flaw::at(number))?,
            None if content_type.starts_with("multipart/") && line.starts_with("--") => {
                line.trim_end().to_owned()
            }
            None if line.trim().is_empty() => String::new(),
            None => line.to_owned(),
        });
    }
    Ok(if texts.is_empty() {
        String::new()
    } else if is_form {
        let field = |text: &str| Vec::from_iter(text.splitn(2, '=').map(str::trim)).join("=");
        Vec::from_iter(texts.concat().split('&').map(field)).join("&")
    } else if content_type.starts_with("multipart/") {
        texts.join("\r\n") + "\r\n"
    } else if content_type.contains("ndjson") {
        texts.join("\n").trim_end().to_owned() + "\n"
    } else {
        texts.join("\n")
    })
}
