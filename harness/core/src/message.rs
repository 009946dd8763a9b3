//! What an anomaly says: a headline, which reports show alone, and further sentences.

use std::fmt;
use std::ops::{Deref, Range};

/// The text of an anomaly. It dereferences to all of it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    pub(crate) text: String,
    /// The place of the headline in the text, without its full stop.
    pub(crate) headline: Range<usize>,
    /// Where the headline has the name of the anomaly.
    pub name_place: NamePlace,
    /// Whether the headline quotes a request with its response.
    pub quotes_response: bool,
}

/// Where a headline has the name of its anomaly, so that reports do not repeat it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NamePlace {
    /// Nowhere.
    #[default]
    Absent,
    /// At its beginning, as in "G-single (read skew): …".
    Title,
    /// As in "`POST /` is never completed if it fails".
    Predicate,
}

impl Message {
    /// A message of one sentence. If that quotes several lines, the headline has the first.
    pub fn new(sentence: impl Into<String>) -> Self {
        let text = sentence.into();
        let headline = 0..text.lines().next().unwrap_or_default().trim_end_matches('.').len();
        Message { text, headline, ..Message::default() }
    }

    /// Begins the text, but not the headline, with the key, if there is one.
    #[must_use]
    pub fn of_key(self, key: Option<impl fmt::Display>) -> Self {
        let Some(key) = key else { return self };
        let lead = format!("key {key}: ");
        let headline = self.headline.start + lead.len()..self.headline.end + lead.len();
        Message { text: lead + &self.text, headline, ..self }
    }

    /// Adds further sentences; nothing if they are empty.
    #[must_use]
    pub fn and(mut self, sentences: impl AsRef<str>) -> Self {
        self.push(sentences);
        self
    }

    /// Like [`Message::and`], in place.
    pub fn push(&mut self, sentences: impl AsRef<str>) {
        if !sentences.as_ref().is_empty() {
            self.text.extend([" ", sentences.as_ref()]);
        }
    }

    /// Adds each of these as a further line.
    #[must_use]
    pub fn and_lines(mut self, lines: impl IntoIterator<Item: AsRef<str>>) -> Self {
        for line in lines {
            self.text.extend(["\n", line.as_ref()]);
        }
        self
    }

    /// Begins the headline with these words.
    pub fn prepend(&mut self, words: &str) {
        self.text.insert_str(self.headline.start, words);
        self.headline.end += words.len();
    }

    /// Sets [`Message::name_place`].
    #[must_use]
    pub fn with_name_place(self, name_place: NamePlace) -> Self {
        Message { name_place, ..self }
    }

    /// Rewrites the headline and what follows it, such as in the terms of a contract.
    pub fn rewrite(&mut self, rewritten: impl Fn(&str) -> String) {
        let mut text = self.text[..self.headline.start].to_owned() + &rewritten(self.headline());
        let end = text.len();
        text += &rewritten(&self.text[self.headline.end..]);
        self.text = text;
        self.headline.end = end;
    }

    /// The first sentence, without the key and the full stop.
    pub fn headline(&self) -> &str {
        &self.text[self.headline.clone()]
    }

    /// What follows the headline.
    pub fn rest(&self) -> &str {
        self.text[self.headline.end..].trim_start_matches('.').trim()
    }
}

impl Deref for Message {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl PartialEq<&str> for Message {
    fn eq(&self, text: &&str) -> bool {
        self.text == *text
    }
}

impl From<String> for Message {
    fn from(sentence: String) -> Self {
        Message::new(sentence)
    }
}

impl From<&str> for Message {
    fn from(sentence: &str) -> Self {
        Message::new(sentence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_headline_stays_apart_whatever_it_quotes() {
        let mut message = Message::new("n1 said no. Try n2.").and("It was up.").and("").of_key(Some("a. b"));
        message.prepend("later, ");
        message.rewrite(|part| part.replace("n1", "n1 (db)").replace("up", "ready"));
        assert_eq!(message, "key a. b: later, n1 (db) said no. Try n2. It was ready.");
        assert_eq!((message.headline(), message.rest()), ("later, n1 (db) said no. Try n2", "It was ready."));
        let quoting = Message::new("it printed a\nb.").and_lines(["More."]);
        assert_eq!((quoting.headline(), quoting.rest()), ("it printed a", "b.\nMore."));
    }
}
