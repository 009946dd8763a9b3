//! Takes the credentials out of the requests, so that the rest can be recorded. Their names tell them.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex_lite::Regex;

use super::template::{Part, Template, push_text};

/// How the name of a header, a field or a variable with a credential ends.
const WORDS: &str = concat!(
    r"authorization|auth|cookie|token|secret|passw\w*|passphrase|pwd|refresh|credentials?|",
    r"(?:api|access|secret|private)[-_]?key|jwt|[cx]srf"
);

static NAME: LazyLock<Regex> = LazyLock::new(|| pattern(&format!("(?:{WORDS})$")));
/// Such a field in JSON, or in a query or form. The groups are its name and its value.
static FIELD: LazyLock<Regex> = LazyLock::new(|| {
    let name = format!(r"([\w-]*(?:{WORDS}))");
    pattern(&format!(r#""{name}"\s*:\s*"((?:\\.|[^"\\])+)|(?:^|[?&]){name}=([^&\s]+)"#))
});

fn pattern(text: &str) -> Regex {
    Regex::new(&format!("(?i){text}")).expect("the pattern is valid")
}

pub(in crate::requests) fn is_credential(name: &str) -> bool {
    NAME.is_match(name)
}

/// The credentials of a file, each by the name of the variable from which a shell script takes it.
#[derive(Default)]
pub(super) struct Credentials {
    pub(super) values: BTreeMap<String, String>,
}

impl Credentials {
    pub(super) fn add(&mut self, name: &str, value: &str) -> Part {
        let mut name = name.to_uppercase().replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        // A shell sets `PWD` itself.
        if !name.starts_with(char::is_alphabetic) || name == "PWD" {
            name.insert(0, '_');
        }
        while self.values.get(&name).is_some_and(|other| other != value) {
            name += "_2";
        }
        self.values.insert(name.clone(), value.to_owned());
        Part::Secret(name)
    }

    /// Hides the texts of a header with a credential, but for a scheme such as `Bearer`, and the colon after a user.
    pub(super) fn hide_header(&mut self, name: &str, value: Template) -> Template {
        if !is_credential(name) {
            return value;
        }
        let mut hidden = Template::new();
        for part in value {
            match part {
                Part::Text(text) => {
                    let has_scheme = hidden.is_empty() && name.to_lowercase().ends_with("authorization");
                    let follows_user = !hidden.is_empty() && text.starts_with(':');
                    let end =
                        if has_scheme { text.find(' ').map_or(0, |at| at + 1) } else { follows_user.into() };
                    let (scheme, rest) = text.split_at(end);
                    push_text(&mut hidden, scheme);
                    if rest.contains(char::is_alphanumeric) {
                        hidden.push(self.add(name, rest));
                    } else {
                        push_text(&mut hidden, rest);
                    }
                }
                Part::Answer(mut reference) => {
                    reference.is_credential = true;
                    hidden.push(Part::Answer(reference));
                }
                other => hidden.push(other),
            }
        }
        hidden
    }

    /// Hides the values of the fields with credentials in a URL or a body.
    pub(super) fn hide_fields(&mut self, template: Template) -> Template {
        let mut hidden = Template::new();
        for part in template {
            let Part::Text(text) = part else {
                hidden.push(part);
                continue;
            };
            let mut end = 0;
            for field in FIELD.captures_iter(&text) {
                let mut groups = field.iter().skip(1).flatten();
                let Some((name, value)) = groups.next().zip(groups.next()) else { continue };
                push_text(&mut hidden, &text[end..value.start()]);
                hidden.push(self.add(name.as_str(), value.as_str()));
                end = value.end();
            }
            push_text(&mut hidden, &text[end..]);
        }
        hidden
    }
}
