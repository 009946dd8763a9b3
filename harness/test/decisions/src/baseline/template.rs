//! The usual answer to a write, as it would be in another repetition.
//!
//! It may repeat ids that the suite has sent or got before, and it may have times, which stay the old ones. Any other part
//! that varies is fresh, and then there is no template.

use ordeal_core::internal::suite::Call;

use crate::baseline::pattern::has_time;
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
pub(crate) struct Template {
    example: Request,
    parts: Vec<Part>,
}

impl Template {
    /// From two repetitions without faults.
    pub(crate) fn of(first: &Context<'_>, second: &Context<'_>) -> Option<Self> {
        let ((_, example), earlier) = first.split_last()?;
        example.reply.as_ref()?.head.as_ref()?;
        let earlier = earlier.iter().rev().take(SOURCES_MAX).map(|(call, _)| Some(call.clone()));
        let sources = [None].into_iter().chain(earlier);
        let part = |(one, other): (&str, &str)| {
            if one == other || has_time(one) {
                return Some(Part::Text(one.to_owned()));
            }
            sources.clone().find_map(|source| {
                let mut pairs = known(first, source.as_ref()).zip(known(second, source.as_ref()));
                Some(Part::Copy(source.clone(), pairs.position(|pair| pair == (one, other))?))
            })
        };
        let parts =
            words(example.body()?).zip(words(second.last()?.1.body()?)).map(part).collect::<Option<_>>()?;
        Some(Template { example: (*example).clone(), parts }).filter(|template| template.predicts(second))
    }

    /// The status and the reply for the last of these requests.
    pub(crate) fn answer(&self, context: &Context<'_>) -> Option<(u16, Reply)> {
        let parts = self.parts.iter().map(|part| match part {
            Part::Text(text) => Some(&**text),
            Part::Copy(source, index) => known(context, source.as_ref()).nth(*index),
        });
        let body: String = parts.collect::<Option<_>>()?;
        Some((self.example.status?, Reply { body: Some(body.into()), ..self.example.reply.clone()? }))
    }

    /// Whether the last of these requests has really got that answer. Two counters may be equal only for a while.
    pub(crate) fn predicts(&self, context: &Context<'_>) -> bool {
        let (Some((status, reply)), Some((_, real))) = (self.answer(context), context.last()) else {
            return false;
        };
        let [expected, got] = [reply.body.as_deref(), real.body()]
            .map(|body| words(body.unwrap_or_default()).filter(|word| !has_time(word)));
        real.status == Some(status) && expected.eq(got)
    }

    /// Whether both give the same answer to the same request.
    pub(crate) fn is_like(&self, other: &Template) -> bool {
        self.example.status == other.example.status && self.parts == other.parts
    }
}

/// The words that a [`Part::Copy`] counts.
fn known<'a>(context: &Context<'a>, source: Option<&Call>) -> impl Iterator<Item = &'a str> + use<'a> {
    let request =
        context.iter().rfind(|(call, _)| source.is_none_or(|source| source == call)).map(|(_, it)| *it);
    let answer = request.and_then(Request::body).filter(|_| source.is_some());
    request.map(|it| &*it.sent).into_iter().chain(answer).flat_map(words)
}

/// Cuts a text into ids, numbers, times and other words, and the single characters between them.
fn words(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let first = text.chars().next()?;
        let is_inside =
            |c: char| c.is_alphanumeric() || "-_.+".contains(c) || (c == ':' && first.is_ascii_digit());
        let (word, rest) =
            text.split_at(text.find(|c| !is_inside(c)).unwrap_or(text.len()).max(first.len_utf8()));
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
        let answer = |usual: &Baseline| usual.usual_answer(&suite(7, 0).requests)?.1.body;
        let learnt = |baselines: [_; 2]| {
            let mut usual = Baseline::of(&baselines[0], &baselines[1]);
            usual.learn_calls(&baselines, &[]);
            usual
        };
        assert_eq!(answer(&learnt([suite(1, 5), suite(2, 5)])).as_deref(), Some("[u7,7,1,10:00:01,5]"));
        assert_eq!(answer(&learnt([suite(1, 5), suite(2, 6)])), None);
        let mut in_step = learnt([suite(1, 1), suite(2, 2)]);
        assert!(answer(&in_step).is_some());
        in_step.check_templates(&suite(3, 4).requests);
        assert_eq!(answer(&in_step), None);
    }
}
