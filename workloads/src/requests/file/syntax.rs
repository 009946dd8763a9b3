//! Splits a `.http` file into its blocks. Placeholders stay text here.

use std::collections::BTreeMap;
use std::path::Path;

use hyper::header::HeaderName;
use ordeal_core::{arguments, names};

use super::curl;
use super::template::json_path;

/// The largest file of requests, and the largest body in a file of its own.
const FILE_BYTES_MAX: u64 = 256 << 10;
const SETTLE_MS_MAX: u64 = 60_000;
const DIRECTIVES: [&str; 8] = ["name", "once", "setup", "read", "strict", "ignore", "header", "settle"];
/// The directives of editors that would change what is sent. Ordeal skips their others, such as `@no-redirect`.
const UNSUPPORTED: [&str; 6] = ["prompt", "import", "loop", "disabled", "graphql", "jq"];
/// What editors write in place of a method for other protocols.
const PROTOCOLS: [&str; 7] = ["GRAPHQL", "GRPC", "WEBSOCKET", "WS", "SSE", "MQTT", "AMQP"];
/// The client sets these itself. It would not unpack a compressed answer.
const OWN_HEADERS: [&str; 4] = ["content-length", "transfer-encoding", "connection", "accept-encoding"];
const NO_SCRIPTS: &str = "Ordeal runs no scripts; remove it, and take values from earlier answers with \
                          {{NAME.response.body.$.field}}";

/// A line with its number.
type Line<'t> = (usize, &'t str);

/// A mistake in the file.
#[derive(Debug)]
pub(super) struct Flaw {
    pub(super) line: Option<usize>,
    pub(super) why: String,
}

impl Flaw {
    pub(super) fn at(line: usize) -> impl Fn(String) -> Flaw {
        move |why| Flaw { line: Some(line), why }
    }
}

/// A request as it is written.
#[derive(Debug, Default)]
pub(super) struct Block {
    title: String,
    pub(super) line: usize,
    /// `once`, `setup` or `read`.
    pub(super) mark: Option<String>,
    pub(super) is_strict: bool,
    pub(super) ignored: Vec<Vec<String>>,
    pub(super) method: String,
    pub(super) url: String,
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: String,
}

impl Block {
    /// Its title as one word, or else its method.
    pub(super) fn name(&self) -> String {
        let words = self.title.split(|c: char| !c.is_alphanumeric() && !"-_".contains(c));
        let name = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
        if name.is_empty() { self.method.to_lowercase() } else { name }
    }

    fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| &**value)
    }

    fn add_missing_header(&mut self, (name, value): &(String, String)) {
        if self.header(name).is_none() {
            self.headers.push((name.clone(), value.clone()));
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Source {
    pub(super) blocks: Vec<Block>,
    pub(super) variables: BTreeMap<String, String>,
    pub(super) settle_ms: u64,
    /// What applies to all requests.
    headers: Vec<(String, String)>,
    ignored: Vec<Vec<String>>,
}

impl Source {
    /// `folder`: where the files with bodies are.
    pub(super) fn parse(text: &str, folder: &Path) -> Result<Source, Flaw> {
        let lines = Vec::from_iter((1..).zip(text.lines()));
        let mut source = Source::default();
        for lines in lines.chunk_by(|_, (_, next)| !next.starts_with("###")) {
            source.add_block(lines, folder)?;
        }
        let json = ("Content-Type".to_owned(), "application/json".to_owned());
        for block in &mut source.blocks {
            source.headers.iter().for_each(|header| block.add_missing_header(header));
            if block.body.starts_with(['{', '[']) && !block.body.starts_with("{{") {
                block.add_missing_header(&json);
            }
            block.headers.retain(|(name, _)| !OWN_HEADERS.contains(&&*name.to_lowercase()));
            block.ignored.extend(source.ignored.clone());
        }
        Ok(source)
    }

    fn add_block(&mut self, lines: &[Line<'_>], folder: &Path) -> Result<(), Flaw> {
        let mut block = Block::default();
        for (at, &(number, line)) in lines.iter().enumerate() {
            let line = line.trim();
            if let Some(title) = line.strip_prefix("###") {
                title.clone_into(&mut block.title);
            } else if let Some(comment) = comment(line) {
                self.take_directive(comment, &mut block).map_err(Flaw::at(number))?;
            } else if let Some((name, value)) = line.strip_prefix('@').and_then(|it| it.split_once('=')) {
                self.variables.insert(name.trim().to_owned(), value.trim().to_owned());
            } else if !line.is_empty() {
                block.line = number;
                read_request(&mut block, &lines[at..], folder)?;
                self.blocks.push(block);
                return Ok(());
            }
        }
        self.ignored.extend(block.ignored);
        Ok(())
    }

    fn take_directive(&mut self, comment: &str, block: &mut Block) -> Result<(), String> {
        let Some(directive) = comment.strip_prefix('@') else { return Ok(()) };
        let (name, value) = directive.split_once([' ', '\t', '=']).unwrap_or((directive, ""));
        let value = value.trim_start_matches([' ', '\t', '=']);
        match name {
            "name" => value.clone_into(&mut block.title),
            "once" | "setup" | "read" => block.mark = Some(name.to_owned()),
            "strict" => block.is_strict = true,
            "ignore" if value.starts_with('$') => block.ignored.push(json_path(value)?),
            "ignore" => return Err("`@ignore` needs the path of a field, such as `$.views`".to_owned()),
            "header" => self.headers.push(header(value)?),
            "settle" => {
                let ms =
                    arguments::time_us(value).map(|us| us.div_ceil(1_000)).filter(|ms| *ms <= SETTLE_MS_MAX);
                self.settle_ms = ms.ok_or("`@settle` needs a time of up to a minute, such as `60ms`")?;
            }
            _ if UNSUPPORTED.contains(&name) => return Err(format!("Ordeal has no `@{name}`; remove it")),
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

fn comment(line: &str) -> Option<&str> {
    line.strip_prefix('#').or(line.strip_prefix("//")).map(str::trim)
}

fn is_script(line: &str) -> bool {
    let has_code = |rest: &str| rest.trim_start().starts_with("{%") || rest.trim_end().ends_with(".js");
    line.strip_prefix(['<', '>']).is_some_and(has_code) || line.trim_end() == "{{" || line.starts_with("?? ")
}

/// Reads the lines from the request line on.
fn read_request(block: &mut Block, lines: &[Line<'_>], folder: &Path) -> Result<(), Flaw> {
    if let Some((number, _)) = lines.iter().find(|(_, line)| is_script(line)) {
        return Err(Flaw::at(*number)(NO_SCRIPTS.to_owned()));
    }
    let first = lines[0].1.trim();
    if first.starts_with("curl ") {
        let command = Vec::from_iter(lines.iter().map(|(_, line)| *line)).join("\n");
        let pasted =
            curl::parse(&command, &|name| read_text(&folder.join(name))).map_err(Flaw::at(block.line))?;
        block.headers = pasted
            .headers
            .iter()
            .map(|it| header(it))
            .collect::<Result<_, _>>()
            .map_err(Flaw::at(block.line))?;
        (block.method, block.url, block.body) = (pasted.method, pasted.url, pasted.body);
        return Ok(());
    }
    (block.method, block.url) = request_line(first).map_err(Flaw::at(block.line))?;
    let head_end = lines.iter().position(|(_, line)| line.trim().is_empty()).unwrap_or(lines.len());
    for &(number, line) in lines[1..head_end].iter().filter(|(_, line)| comment(line.trim()).is_none()) {
        if block.headers.is_empty() && line.trim_start().starts_with(['?', '&', '/']) {
            block.url += without_version(line.trim());
        } else {
            block.headers.push(header(line).map_err(Flaw::at(number))?);
        }
    }
    if block.header("X-Request-Type").is_some_and(|it| it.eq_ignore_ascii_case("graphql")) {
        return Err(Flaw::at(block.line)(r#"write the GraphQL query as JSON: {"query": "…"}"#.to_owned()));
    }
    block.body = body(&lines[head_end..], block.header("Content-Type").unwrap_or_default(), folder)?;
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
    match line.trim().split_once(':') {
        Some((name, value)) if HeaderName::try_from(name.trim()).is_ok() => {
            Ok((name.trim().to_owned(), value.trim().to_owned()))
        }
        _ => {
            Err("expected a header such as `Accept: text/plain`; an empty line must precede the body"
                .to_owned())
        }
    }
}

fn body(lines: &[Line<'_>], content_type: &str, folder: &Path) -> Result<String, Flaw> {
    // Comments after a body are about the next request. `>>` and `<>` name files with saved answers.
    let is_trailer = |line: &str| {
        line.trim().is_empty() || comment(line).is_some() || line.starts_with(">>") || line.starts_with("<> ")
    };
    let end = lines.iter().rposition(|(_, line)| !is_trailer(line)).map_or(0, |last| last + 1);
    let mut texts = Vec::new();
    for &(number, line) in lines[..end].iter().skip_while(|(_, line)| line.trim().is_empty()) {
        texts.push(match line.strip_prefix("< ").or(line.strip_prefix("<@ ")) {
            Some(name) => read_text(&folder.join(name.trim())).map_err(Flaw::at(number))?,
            None => line.to_owned(),
        });
    }
    Ok(if content_type.contains("x-www-form-urlencoded") {
        let field = |text: &str| Vec::from_iter(text.splitn(2, '=').map(str::trim)).join("=");
        Vec::from_iter(texts.concat().split('&').map(field)).join("&")
    } else if content_type.starts_with("multipart/") {
        texts.join("\r\n") + "\r\n"
    } else {
        texts.join("\n")
    })
}

/// The text of a small regular file, without its byte order mark.
pub(super) fn read_text(path: &Path) -> Result<String, String> {
    let read = || match path.metadata()? {
        file if file.is_file() && file.len() <= FILE_BYTES_MAX => {
            ordeal_os::text::decode(&std::fs::read(path)?)
        }
        _ => Err(std::io::Error::other(format!("it is not a file of up to {} KiB", FILE_BYTES_MAX >> 10))),
    };
    read().map_err(|error| format!("cannot read {}: {error}", path.display()))
}
