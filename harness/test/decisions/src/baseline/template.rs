//! Predicts the answer that a request would get without faults, so that Ordeal can give it to the suite.
//!
//! It may repeat ids that the suite has sent or got before, and it may have times, which stay the old ones. Any other part
//! that varies is *fresh*, such as the id of a new order. There the suite gets the value of the baseline.

use std::collections::BTreeSet;

use ordeal_core::suite::Call;

use super::pattern::has_time;
use crate::observation::request::{Reply, Request};

/// The most requests in which a value is looked for.
const SOURCES_MAX: usize = 30;

/// The requests of a repetition with their names, up to the one whose answer is predicted.
type Context<'a> = [(Call, &'a Request)];

#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Text(String),
    /// The word with this index in an earlier request and its answer, or in the request itself.
    Copy(Option<Call>, usize),
    Fresh(String),
}

/// The template of one text of an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
enum TextTemplate {
    Words(Vec<Part>),
    /// The number of its words varies, so all of it is taken for fresh.
    Fresh(String),
}

#[derive(Clone, Debug)]
pub(super) struct Template {
    example: Request,
    body: TextTemplate,
    location: TextTemplate,
    /// The fresh words in each of the two repetitions.
    pub(super) fresh: [BTreeSet<String>; 2],
}

impl Template {
    /// Learns from two repetitions without faults; `None` if an answer cannot be read, or the status varies.
    pub(super) fn of(first: &Context<'_>, second: &Context<'_>) -> Option<Self> {
        let (_, example) = first.last()?;
        let (_, other) = second.last()?;
        let has_head = example.reply.as_ref().is_some_and(|reply| reply.head.is_some());
        if !has_head || example.status != other.status {
            return None;
        }
        let mut fresh = <[BTreeSet<String>; 2]>::default();
        let body = TextTemplate::of([example.body()?, other.body()?], [first, second], &mut fresh);
        let location = TextTemplate::of([example.location(), other.location()], [first, second], &mut fresh);
        Some(Template { example: (*example).clone(), body, location, fresh })
    }

    /// The status and the reply for the last of these requests.
    pub(super) fn answer(&self, context: &Context<'_>) -> Option<(u16, Reply)> {
        let mut reply = self.example.reply.clone()?;
        reply.body = Some(self.body.fill(context)?.into());
        if reply.location.is_some() {
            let location = self.location.fill(context)?;
            let is_kept = |line: &&str| !line.to_ascii_lowercase().starts_with("location:");
            let lines = Vec::from_iter(reply.head.as_deref()?.lines().filter(is_kept));
            reply.head = Some(format!("{}\r\nLocation: {location}", lines.join("\r\n")).into());
            reply.location = Some(location.into());
        }
        Some((self.example.status?, reply))
    }

    /// Whether the last of these requests has really got such an answer. Two counters may be equal only for a while.
    pub(super) fn predicts(&self, context: &Context<'_>) -> bool {
        let Some((_, real)) = context.last() else { return false };
        real.status == self.example.status
            && self.body.fits(real.body().unwrap_or_default(), context)
            && self.location.fits(real.location(), context)
    }

    /// Whether both give the same answer to the same request, apart from what is fresh.
    pub(super) fn is_like(&self, other: &Template) -> bool {
        self.example.status == other.example.status && self.body.is_like(&other.body)
    }

    pub(super) fn has_fresh_words(&self) -> bool {
        !self.fresh[0].is_empty()
    }
}

impl TextTemplate {
    /// Learns from the texts of two repetitions, and adds their fresh words to `fresh`.
    fn of(texts: [&str; 2], contexts: [&Context<'_>; 2], fresh: &mut [BTreeSet<String>; 2]) -> Self {
        let [first, second] = texts.map(|text| Vec::from_iter(words(text)));
        if first.len() != second.len() {
            let [first, second] = [first, second].map(BTreeSet::from_iter);
            fresh[0].extend(first.difference(&second).map(ToString::to_string));
            fresh[1].extend(second.difference(&first).map(ToString::to_string));
            return TextTemplate::Fresh(texts[0].to_owned());
        }
        let mut parts = Vec::new();
        for (word, other_word) in first.into_iter().zip(second) {
            if word == other_word || has_time(word) {
                parts.push(Part::Text(word.to_owned()));
            } else if let Some(copy) = find_copy(contexts[0], contexts[1], (word, other_word)) {
                parts.push(copy);
            } else {
                fresh[0].insert(word.to_owned());
                fresh[1].insert(other_word.to_owned());
                parts.push(Part::Fresh(word.to_owned()));
            }
        }
        TextTemplate::Words(parts)
    }

    fn fill(&self, context: &Context<'_>) -> Option<String> {
        match self {
            TextTemplate::Words(parts) => parts.iter().map(|part| part.word(context)).collect(),
            TextTemplate::Fresh(text) => Some(text.clone()),
        }
    }

    fn fits(&self, text: &str, context: &Context<'_>) -> bool {
        let TextTemplate::Words(parts) = self else { return true };
        let fits = |(part, word): (&Part, &str)| {
            matches!(part, Part::Fresh(_)) || has_time(word) || part.word(context) == Some(word)
        };
        parts.len() == words(text).count() && parts.iter().zip(words(text)).all(fits)
    }

    fn is_like(&self, other: &TextTemplate) -> bool {
        let (TextTemplate::Words(own), TextTemplate::Words(other)) = (self, other) else { return false };
        let is_like =
            |pair: (&Part, &Part)| matches!(pair, (Part::Fresh(_), Part::Fresh(_))) || pair.0 == pair.1;
        own.len() == other.len() && own.iter().zip(other).all(is_like)
    }
}

impl Part {
    fn word<'a>(&'a self, context: &Context<'a>) -> Option<&'a str> {
        match self {
            Part::Text(word) | Part::Fresh(word) => Some(word),
            Part::Copy(source, index) => source_words(context, source.as_ref()).nth(*index),
        }
    }
}

/// Looks for the place from which both repetitions have copied their word: in the request itself, and then backwards.
fn find_copy(first: &Context<'_>, second: &Context<'_>, copied: (&str, &str)) -> Option<Part> {
    let earlier = first.iter().rev().skip(1).take(SOURCES_MAX).map(|(call, _)| Some(call));
    std::iter::once(None).chain(earlier).find_map(|source| {
        let mut pairs = source_words(first, source).zip(source_words(second, source));
        Some(Part::Copy(source.cloned(), pairs.position(|pair| pair == copied)?))
    })
}

/// The words that a [`Part::Copy`] counts.
fn source_words<'a>(context: &Context<'a>, source: Option<&Call>) -> impl Iterator<Item = &'a str> + use<'a> {
    let mut texts = Vec::new();
    match source {
        None => texts.extend(context.last().map(|&(_, write)| &*write.sent)),
        Some(source) => {
            if let Some(&(_, request)) = context.iter().rfind(|(call, _)| call == source) {
                texts.push(&*request.sent);
                texts.extend(request.body());
            }
        }
    }
    texts.into_iter().flat_map(words)
}

/// Cuts a text into ids, numbers, times and other words, and the single characters between them.
pub(super) fn words(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let first = text.chars().next()?;
        let is_inside =
            |c: char| c.is_alphanumeric() || "-_.+".contains(c) || (c == ':' && first.is_ascii_digit());
        let end = text.find(|c| !is_inside(c)).unwrap_or(text.len());
        let (word, rest) = text.split_at(end.max(first.len_utf8()));
        text = rest;
        Some(word)
    })
}
