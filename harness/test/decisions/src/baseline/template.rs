//! Predicts the answer that a write would get without faults, so that Ordeal can give it to the suite in place of an error.
//!
//! It may repeat ids that the suite has sent or got before, and it may have times, which stay the old ones. Any other part
//! that varies is fresh, and then there is no template.

use ordeal_core::internal::suite::Call;

use super::pattern::has_time;
use crate::observation::request::{Reply, Request};

/// The most requests in which a value is looked for.
const SOURCES_MAX: usize = 30;

/// The requests of a repetition with their names, up to a write.
type Context<'a> = [(Call, &'a Request)];

#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Text(String),
    /// The word with this index in an earlier request and its answer, or in the write itself.
    Copy(Option<Call>, usize),
}

#[derive(Clone, Debug)]
pub(super) struct Template {
    example: Request,
    parts: Vec<Part>,
}

impl Template {
    /// Learns from two repetitions without faults; `None` if the answer cannot be predicted.
    pub(super) fn of(first: &Context<'_>, second: &Context<'_>) -> Option<Self> {
        let (_, example) = first.last()?;
        let (_, other) = second.last()?;
        let has_head = example.reply.as_ref().is_some_and(|reply| reply.head.is_some());
        if !has_head {
            return None;
        }
        let mut parts = Vec::new();
        for (word, other_word) in words(example.body()?).zip(words(other.body()?)) {
            if word == other_word || has_time(word) {
                parts.push(Part::Text(word.to_owned()));
            } else {
                parts.push(find_copy(first, second, (word, other_word))?);
            }
        }
        let template = Template { example: (*example).clone(), parts };
        template.predicts(second).then_some(template)
    }

    /// The status and the reply for the last of these requests.
    pub(super) fn answer(&self, context: &Context<'_>) -> Option<(u16, Reply)> {
        let parts = self.parts.iter().map(|part| match part {
            Part::Text(text) => Some(&**text),
            Part::Copy(source, index) => source_words(context, source.as_ref()).nth(*index),
        });
        let body: String = parts.collect::<Option<_>>()?;
        Some((self.example.status?, Reply { body: Some(body.into()), ..self.example.reply.clone()? }))
    }

    /// Whether the last of these requests has really got that answer. Two counters may be equal only for a while.
    pub(super) fn predicts(&self, context: &Context<'_>) -> bool {
        let Some((status, reply)) = self.answer(context) else { return false };
        let Some((_, real)) = context.last() else { return false };
        let [expected, got] = [reply.body.as_deref(), real.body()]
            .map(|body| words(body.unwrap_or_default()).filter(|word| !has_time(word)));
        real.status == Some(status) && expected.eq(got)
    }

    /// Whether both give the same answer to the same request.
    pub(super) fn is_like(&self, other: &Template) -> bool {
        self.example.status == other.example.status && self.parts == other.parts
    }
}

/// Looks for the place from which both repetitions have copied their word: in the write itself, and then backwards.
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
fn words(mut text: &str) -> impl Iterator<Item = &str> {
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

#[cfg(test)]
mod tests {
    use crate::baseline::Baseline;
    use crate::testing::ran;

    #[test]
    fn an_answer_may_repeat_earlier_ids_but_not_have_new_ones() {
        let suite = |n: u32, receipt: u32| {
            ran(&format!("POST /users 201 =u{n}; POST /orders/{n} 200 =[u{n},{n},1,10:00:0{n},{receipt}]"))
        };
        let answer = |baseline: &Baseline| baseline.predict_answer(&suite(7, 0).requests)?.1.body;
        let learnt = |repetitions: [_; 2]| {
            let mut baseline = Baseline::of(&repetitions[0], &repetitions[1]);
            baseline.learn_calls(&repetitions, &[]);
            baseline
        };
        assert_eq!(answer(&learnt([suite(1, 5), suite(2, 5)])).as_deref(), Some("[u7,7,1,10:00:01,5]"));
        assert_eq!(answer(&learnt([suite(1, 5), suite(2, 6)])), None);
        let mut in_step = learnt([suite(1, 1), suite(2, 2)]);
        assert!(answer(&in_step).is_some());
        in_step.check_templates(&suite(3, 4).requests);
        assert_eq!(answer(&in_step), None);
    }
}
