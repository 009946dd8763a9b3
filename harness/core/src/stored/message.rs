//! A message as one string, which is how a verdict stores it, and how the programs of users print it.

use std::ops::Range;

use crate::{Anomaly, Message, NamePlace};

impl Anomaly {
    /// Takes a message that a program of the user has printed. Its headline is its first sentence.
    #[must_use]
    pub fn with_foreign_message(self, text: String) -> Self {
        Anomaly { message: read(&self, text, None), ..self }
    }
}

pub(super) fn read(anomaly: &Anomaly, text: String, headline: Option<&str>) -> Message {
    let stated = headline.and_then(|headline| text.find(headline).map(|at| at..at + headline.len()));
    let headline = stated.unwrap_or_else(|| first_sentence(anomaly, &text));
    let words = &text[headline.clone()];
    Message {
        name_place: name_place(anomaly, words), quotes_response: words.contains(" → "), text, headline
    }
}

/// The headline, if a reader would take another one.
pub(super) fn unusual_headline(anomaly: &Anomaly) -> Option<String> {
    let message = &anomaly.message;
    (message.headline != first_sentence(anomaly, message)).then(|| message.headline().to_owned())
}

/// It lacks the leading key and the full stop. Full stops within backticks do not end it.
fn first_sentence(anomaly: &Anomaly, text: &str) -> Range<usize> {
    let lead = anomaly.key.as_ref().map(|key| format!("key {key}: "));
    let start = lead.filter(|lead| text.starts_with(lead)).map_or(0, |lead| lead.len());
    let line = text[start..].lines().next().unwrap_or_default();
    let mut is_quoted = false;
    for (at, c) in line.char_indices() {
        if c == '`' {
            // A quoted name may itself contain a backtick. So a quotation does not begin after a letter or digit, nor
            // end before one.
            let after_word = line[..at].ends_with(char::is_alphanumeric);
            let before_word = line[at + 1..].starts_with(char::is_alphanumeric);
            is_quoted = if is_quoted { before_word } else { !after_word };
        }
        // `[.. 7 8]` is a list whose beginning was left out, not the end of a sentence.
        if !is_quoted && line[at..].starts_with(". ") && !line[..at].ends_with('.') {
            return start..start + at;
        }
    }
    start..start + line.trim_end_matches('.').len()
}

fn name_place(Anomaly { name, known_as, .. }: &Anomaly, headline: &str) -> NamePlace {
    let predicates = [format!(" {name} if "), format!(" {} if ", name.replace('-', " "))];
    if headline.starts_with(name) {
        NamePlace::Title
    } else if known_as.is_some() && predicates.iter().any(|predicate| headline.contains(predicate)) {
        NamePlace::Predicate
    } else {
        NamePlace::Absent
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;
    use serde_json::json;

    use super::*;
    use crate::Key;

    #[test]
    fn full_stops_in_quotations_do_not_end_a_sentence() {
        for (message, sentence) in [
            ("n1 answered `a. b` late. It was asked.", "n1 answered `a. b` late"),
            ("at 1.5 s nothing came.\nMore.", "at 1.5 s nothing came"),
            ("`open. end", "`open. end"),
            ("n`1 answered `read. ` late. More.", "n`1 answered `read. ` late"),
            ("`n1 answered `read. 1` late. More.", "`n1 answered `read. 1` late"),
            ("n1` answered late. More.", "n1` answered late"),
            ("it read [.. 6 7] late. More.", "it read [.. 6 7] late"),
            ("key a. b: `x` is gone. More.", "`x` is gone"),
            ("", ""),
        ] {
            let key = Some(Key::Text("a. b".to_owned()));
            let anomaly = Anomaly { key, ..Anomaly::default() }.with_foreign_message(message.to_owned());
            assert_eq!(anomaly.message.headline(), sentence);
        }
    }

    #[test]
    fn a_headline_is_read_as_it_was_written_and_only_stored_if_it_is_unusual() {
        for (sentence, is_stored) in [("n1 refused.", false), ("n1 said no. Try later.", true)] {
            let message = Message::new(sentence).and("More.");
            let anomaly = Anomaly::new("lost", message, Vec::new()).of_key(Some(&Key::Int(3)));
            let stored = json!(anomaly);
            assert_eq!(stored.get("headline").is_some(), is_stored);
            assert_eq!(Anomaly::deserialize(stored).unwrap(), anomaly);
        }
    }
}
