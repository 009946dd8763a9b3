//! The scripts of editors. None is run, but one that only stores a value of its answer in a variable is understood.

use std::sync::LazyLock;

use regex_lite::Regex;

use super::input::{Files, Flaw, Line};
use super::template::pattern;

/// A call that sets a variable. The groups are its name and the expression.
static SETTER: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r#"(?m)(?:client\.global|request\.variables)\.set\(\s*["'`]([^"'`]+)["'`]\s*,\s*(?:(.*?)\s*\)\s*(?:[;}]|%\}|//|$))?"#,
    )
});
/// The expressions that are understood. The groups are a path below the body, a JSONPath, and a header.
static VALUE: LazyLock<Regex> = LazyLock::new(|| {
    let forms = [
        r#"response\.body((?:\.[\w$]+|\[(?:\d+|'[^']*'|"[^"]*")\])*)(?:\.toString\(\))?"#,
        r#"jsonPath\(\s*response\.body\s*,\s*["'](.+)["']\s*\)"#,
        r#"response\.headers\.valueOf\(\s*["']([\w-]+)["']\s*\)"#,
    ];
    pattern(&format!("^(?:{})$", forms.join("|")))
});

#[derive(Debug)]
pub(super) struct Script {
    pub(super) line: usize,
    /// The variables that it sets, each with its place in the answer, such as `body.$.id`, if that is understood.
    pub(super) variables: Vec<(String, Option<String>)>,
    /// Whether it does anything else.
    pub(super) has_more: bool,
}

/// Separates the scripts of a block from its other lines.
pub(super) fn split<'t>(lines: &[Line<'t>], files: &Files<'_>) -> Result<(Vec<Line<'t>>, Vec<Script>), Flaw> {
    let mut others: Vec<Line<'t>> = Vec::new();
    let mut scripts = Vec::new();
    let mut has_request = false;
    let mut rest = lines;
    while let [(number, line), ..] = *rest {
        let line = line.trim();
        let code = line.strip_prefix(['<', '>']).map_or("", str::trim_start);
        let mut length = 1;
        if code.starts_with("{%") || line == "{{" {
            let is_end = |text: &str| if line == "{{" { text.trim() == "}}" } else { text.contains("%}") };
            let end = rest.iter().position(|(_, text)| is_end(text));
            length += end.ok_or_else(|| Flaw::at(number)("this script does not end".to_owned()))?;
            scripts.push(read(number, rest[..length].iter().map(|(_, text)| *text))?);
        } else if code.ends_with(".js") && !code.starts_with('>') && (line.starts_with('>') || !has_request) {
            scripts.push(read(number, files.read(code).map_err(Flaw::at(number))?.lines())?);
        } else if line.starts_with("?? ") {
            scripts.push(Script { line: number, variables: Vec::new(), has_more: true });
        } else {
            has_request |= !line.is_empty() && !line.starts_with(['#', '@']) && !line.starts_with("//");
            others.push(rest[0]);
        }
        rest = &rest[length..];
    }
    Ok((others, scripts))
}

fn read<'t>(line: usize, lines: impl Iterator<Item = &'t str>) -> Result<Script, Flaw> {
    let code = Vec::from_iter(lines.filter(|line| !line.trim_start().starts_with("//"))).join("\n");
    if code.contains("client.global.headers.set") {
        let why = "Ordeal runs no scripts, so this one cannot set a header; write `# @header Name: value`";
        return Err(Flaw::at(line)(why.to_owned()));
    }
    let variables = Vec::from_iter(
        SETTER.captures_iter(&code).map(|it| (it[1].to_owned(), it.get(2).and_then(|it| place(it.as_str())))),
    );
    let has_more = SETTER.replace_all(&code, "").contains(char::is_alphabetic)
        || variables.iter().any(|(_, place)| place.is_none());
    Ok(Script { line, variables, has_more })
}

fn place(expression: &str) -> Option<String> {
    let found = VALUE.captures(expression)?;
    match [1, 2, 3].map(|group| found.get(group).map(|it| it.as_str())) {
        [Some(path), ..] if !path.ends_with(".length") => Some(format!("body.${path}")),
        [_, Some(path), _] => Some(format!("body.{path}")),
        [.., header] => Some(format!("headers.{}", header?)),
    }
}
