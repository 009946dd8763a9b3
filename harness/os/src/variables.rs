//! Variables: `${NAME:-default}` and its relatives, and files such as `.env`.
//!
//! Source: the Compose specification, "Interpolation" and "Env_file format".

use std::collections::{BTreeMap, BTreeSet};

use crate::text::invisible;

/// How deep defaults may be nested, and the longest result.
const DEPTH_MAX: usize = 32;
const BYTES_MAX: usize = 1 << 20;
/// The most bytes of variables and their files in a project, counted with every use. Each use also has a fixed cost.
const TOTAL_BYTES_MAX: usize = 32 << 20;
const USE_BYTES: usize = 64;

/// A name and a value.
type Variable = (String, String);
/// The names of variables that were added together. What was set before them wins.
pub type Scope = BTreeSet<String>;

/// The syntax of a file of variables.
#[derive(Clone, Copy)]
pub enum Format {
    /// Values may have quotes, comments and variables.
    Default,
    /// A value is the rest of its line, as it is.
    Raw,
}

/// The variables of this process.
pub fn of_process() -> BTreeMap<String, String> {
    std::env::vars_os()
        .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
        .collect()
}

/// The variables that are set, and how they were used.
#[derive(Default)]
pub struct Variables {
    /// By name.
    pub values: BTreeMap<String, String>,
    /// Those that were used without a value or a default.
    pub unset: BTreeSet<String>,
    /// Those whose values were used.
    pub used: BTreeMap<String, String>,
    spent_bytes: usize,
}

impl Variables {
    /// Begins with these, such as those [of the process](of_process).
    pub fn of(values: BTreeMap<String, String>) -> Self {
        Variables { values, ..Variables::default() }
    }

    /// One of those that configure Compose, unless it is empty.
    pub fn setting(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Sets a variable, unless it was set before the scope began.
    pub fn add(&mut self, scope: &mut Scope, name: &str, value: &str) {
        if scope.contains(name) || !self.values.contains_key(name) {
            self.values.insert(name.to_owned(), value.to_owned());
            scope.insert(name.to_owned());
        }
    }

    /// Unsets the variables of a scope.
    pub fn remove(&mut self, scope: &Scope) {
        scope.iter().for_each(|name| _ = self.values.remove(name));
    }

    /// Uses the value of a variable.
    pub fn get(&mut self, name: &str) -> Result<Option<String>, String> {
        let Some(value) = self.values.get(name).cloned() else { return Ok(None) };
        self.spend(value.len())?;
        self.used.insert(name.to_owned(), value.clone());
        Ok(Some(value))
    }

    /// Accounts for a text that is read or copied.
    pub fn spend(&mut self, bytes: usize) -> Result<(), String> {
        self.spent_bytes += USE_BYTES + bytes;
        match self.spent_bytes <= TOTAL_BYTES_MAX {
            true => Ok(()),
            false => Err(format!(
                "counted with every use, the files, variables and configs have over {} MiB; put long texts into files, and mount \
                 those",
                TOTAL_BYTES_MAX >> 20
            )),
        }
    }

    /// Replaces the variables in a text.
    pub fn fill(&mut self, text: &str) -> Result<String, String> {
        self.fill_nested(text, 0)
    }

    fn fill_nested(&mut self, text: &str, depth: usize) -> Result<String, String> {
        let (mut filled, mut rest) = (String::new(), text);
        while let Some((before, after)) = rest.split_once('$') {
            if depth > DEPTH_MAX || filled.len() > BYTES_MAX {
                return Err("its variables are nested too deeply, or too long".to_owned());
            }
            filled += before;
            let (value, length) = match after.strip_prefix('{') {
                Some(inner) => {
                    let end =
                        closing_brace(inner).ok_or_else(|| format!("`${{{inner:.40}` lacks its `}}`"))?;
                    (self.expand(&inner[..end], depth)?, end + 2)
                }
                None => match name_length(after) {
                    0 => ("$".to_owned(), usize::from(after.starts_with('$'))),
                    length => (self.expand(&after[..length], depth)?, length),
                },
            };
            filled += &value;
            rest = &after[length..];
        }
        Ok(filled + rest)
    }

    /// The value of what stands between `${` and `}`.
    fn expand(&mut self, expression: &str, depth: usize) -> Result<String, String> {
        let (name, rest) = expression.split_at(name_length(expression));
        let (needs_text, rest) = rest.strip_prefix(':').map_or((false, rest), |rest| (true, rest));
        let is_set = self.values.get(name).is_some_and(|value| !needs_text || !value.is_empty());
        match (rest.split_at_checked(1).filter(|_| !name.is_empty()), is_set) {
            (Some(("-" | "?", _)), true) => Ok(self.get(name)?.unwrap_or_default()),
            (Some(("-", other)), false) | (Some(("+", other)), true) => self.fill_nested(other, depth + 1),
            (Some(("+", _)), false) => Ok(String::new()),
            (Some(("?", why)), false) => {
                let why = if why.is_empty() { String::new() } else { format!(" ({why})") };
                Err(format!("the variable {name} is required{why}: set it, or add it to .env"))
            }
            _ if !name.is_empty() && name == expression => {
                self.unset.extend((!is_set).then(|| name.to_owned()));
                Ok(self.get(name)?.unwrap_or_default())
            }
            _ => Err(format!(
                "`${{{expression:.40}}}` is not a variable; write `$$` for a `$` that a shell should see"
            )),
        }
    }

    /// The variables that a file sets. They are also added to the scope, so that later lines can use them.
    pub fn read_file(
        &mut self,
        text: &str,
        format: Format,
        scope: &mut Scope,
    ) -> Result<Vec<Variable>, String> {
        self.spend(text.len())?;
        let (mut rest, mut own) = (text.trim_start(), Vec::new());
        while !rest.is_empty() {
            let wrong = |why: String| {
                let before = text[..text.len() - rest.len()].matches('\n').count();
                let hint = text.lines().nth(before).and_then(invisible).map(|hint| format!("; {hint}"));
                format!("line {}: {why}{}", before + 1, hint.unwrap_or_default())
            };
            let (variable, after) =
                self.spend(0).and_then(|()| self.read_line(rest, format)).map_err(wrong)?;
            if let Some((name, value)) = variable {
                self.add(scope, &name, &value);
                own.push((name, value));
            }
            rest = after.trim_start();
        }
        Ok(own)
    }

    /// The variable at the beginning of a text, if that is not a comment, and the text after it.
    fn read_line<'t>(
        &mut self,
        text: &'t str,
        format: Format,
    ) -> Result<(Option<Variable>, &'t str), String> {
        let after_line = |text: &'t str| text.split_once('\n').unwrap_or((text, ""));
        if text.starts_with('#') {
            return Ok((None, after_line(text).1));
        }
        let text = text.strip_prefix("export").filter(|rest| rest.starts_with([' ', '\t'])).unwrap_or(text);
        let end = text.find(['=', ':', '\n']).unwrap_or(text.len());
        let name = text[..end].trim().to_owned();
        if name.is_empty() || name.contains(char::is_whitespace) || invisible(&name).is_some() {
            return Err("expected NAME=VALUE".to_owned());
        }
        let Some(value) = text[end..].strip_prefix(['=', ':']) else {
            return Ok((self.get(&name)?.map(|value| (name, value)), &text[end..]));
        };
        let quoted = value.trim_start_matches([' ', '\t']);
        let (value, rest) = match quoted.chars().next() {
            _ if matches!(format, Format::Raw) => (after_line(value).0.to_owned(), after_line(value).1),
            Some(quote @ ('"' | '\'')) => {
                let (inner, rest) = unquote(&quoted[1..], quote)
                    .ok_or_else(|| format!("{name} lacks its closing {quote}"))?;
                (if quote == '"' { self.fill(&inner)? } else { inner }, after_line(rest).1)
            }
            _ => {
                let (line, rest) = after_line(quoted);
                (self.fill(line.split_once(" #").map_or(line, |(value, _comment)| value).trim())?, rest)
            }
        };
        Ok((Some((name, value)), rest))
    }
}

fn name_length(text: &str) -> usize {
    let is_name = text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(text.len());
    if is_name { end } else { 0 }
}

fn closing_brace(text: &str) -> Option<usize> {
    let mut open = 1;
    text.bytes().position(|byte| {
        open += i32::from(byte == b'{') - i32::from(byte == b'}');
        open == 0
    })
}

/// The text up to the closing quote, and the text after it.
fn unquote(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut inner, mut chars) = (String::new(), text.chars());
    loop {
        match chars.next()? {
            end if end == quote => return Some((inner, chars.as_str())),
            '\\' => match (chars.next()?, quote) {
                (escaped, _) if escaped == quote => inner.push(quote),
                ('n', '"') => inner.push('\n'),
                ('r', '"') => inner.push('\r'),
                ('a', '"') => inner.push('\x07'),
                ('b', '"') => inner.push('\x08'),
                ('v', '"') => inner.push('\x0b'),
                ('f', '"') => inner.push('\x0c'),
                ('t', '"') => inner.push('\t'),
                ('\\', '"') => inner.push('\\'),
                ('$', '"') => inner.push_str("$$"),
                (other, _) => inner.extend(['\\', other]),
            },
            other => inner.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn variables() -> Variables {
        let values = [("SET", "x"), ("EMPTY", "")].map(|(name, value)| (name.to_owned(), value.to_owned()));
        Variables::of(values.into())
    }

    #[test]
    fn every_form_of_the_specification_is_replaced() {
        let mut variables = variables();
        for (text, filled) in [
            ("$SET-${SET}y $NONE.", "x-xy ."),
            ("${EMPTY:-a} ${EMPTY-b} ${NONE-c} ${SET:-d}", "a  c x"),
            ("${EMPTY:+a} ${EMPTY+b} ${NONE+c} ${SET:+d}", " b  d"),
            ("${NONE:-${OTHER:-$SET}}", "x"),
            ("$$SET $${SET} $1 $ ${EMPTY?no} é$", "$SET ${SET} $1 $  é$"),
        ] {
            assert_eq!(variables.fill(text).as_deref(), Ok(filled), "{text}");
        }
        assert_eq!(Vec::from_iter(variables.unset.clone()), ["NONE"]);
        for (text, why) in [
            ("${EMPTY:?a key}", "required (a key)"),
            ("${SET", "lacks"),
            ("${}", "not a variable"),
            ("${SET/é}", "$$"),
        ] {
            assert!(variables.fill(text).unwrap_err().contains(why), "{text}");
        }
    }

    #[test]
    fn files_are_read_as_people_write_them() {
        let text = "# A comment\nA=1 # one\nexport\tB = \"$A\\n\\$A\" # two\nC='$A\nc'\n\nSET\nNONE\nD: a#b\nE=\nSET=y\nF=$SET";
        let read_file = |text| variables().read_file(text, Format::Default, &mut Scope::new());
        let read = read_file(text).unwrap();
        let read: Vec<String> = read.iter().map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(read, ["A=1", "B=1\n$A", "C=$A\nc", "SET=x", "D=a#b", "E=", "SET=y", "F=x"]);
        assert_eq!(read_file("A=1\nB='x").unwrap_err(), "line 2: B lacks its closing '");
    }
}
