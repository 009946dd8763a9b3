//! The answers that Ordeal can give to the suite in place of the stack.
//!
//! A write that has got an error gets the answer of the baseline. If that has a fresh id, the stack does not know the id
//! under which the suite now remembers the write. So the later requests that send it, its *dependents*, get their
//! answers from the baseline too. All other requests reach the stack, and only they can speak against it.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::suite::Call;

use super::template::{Template, words};
use crate::observation::request::Request;

/// The requests of a repetition with their names.
type Named<'a> = [(Call, &'a Request)];

#[derive(Debug, Default)]
pub(super) struct Predictions {
    pub(super) templates: BTreeMap<Call, Template>,
    /// For each request: the later ones that send a fresh word of its answer.
    users: BTreeMap<Call, BTreeSet<Call>>,
}

impl Predictions {
    /// Learns from two repetitions without faults. The answers are those of the first.
    pub(super) fn of(first: &Named<'_>, second: &Named<'_>) -> Self {
        let in_second = BTreeMap::from_iter(second.iter().map(|(call, request)| (call, *request)));
        let mut predictions = Predictions::default();
        // For each repetition: the requests in whose answers a fresh word has occurred.
        let mut origins = <[BTreeMap<String, BTreeSet<&Call>>; 2]>::default();
        for (call, request) in first {
            let Some(&other) = in_second.get(call) else { continue };
            // A small number may be equal by chance, but hardly in both repetitions.
            let used = &used_answers(&origins[0], request) & &used_answers(&origins[1], other);
            for origin in used.into_iter().filter(|origin| *origin != call) {
                predictions.users.entry(origin.clone()).or_default().insert(call.clone());
            }
            let Some(template) = Template::of(&first[..=request.place], &second[..=other.place]) else {
                continue;
            };
            for (origins, fresh) in origins.iter_mut().zip(&template.fresh) {
                for word in fresh {
                    origins.entry(word.clone()).or_default().insert(call);
                }
            }
            predictions.templates.insert(call.clone(), template);
        }
        predictions
    }

    /// Whether a further repetition without faults has the predicted answers. Of repeated reads, the last counts.
    pub(super) fn agree_with(&self, named: &Named<'_>) -> bool {
        let last_places = BTreeMap::from_iter(named.iter().map(|(call, request)| (call, request.place)));
        last_places.into_iter().all(|(call, place)| {
            self.templates.get(call).is_none_or(|template| template.predicts(&named[..=place]))
        })
    }

    /// The requests that use a fresh word of this one's answer, or of the answer to another of them.
    pub(super) fn dependents(&self, call: &Call) -> BTreeSet<&Call> {
        let mut dependents = BTreeSet::new();
        let mut due = Vec::from_iter(self.users.get(call).into_iter().flatten());
        while let Some(user) = due.pop() {
            if dependents.insert(user) {
                due.extend(self.users.get(user).into_iter().flatten());
            }
        }
        dependents
    }
}

/// The requests from whose answers this one sends a fresh word.
fn used_answers<'a>(origins: &BTreeMap<String, BTreeSet<&'a Call>>, request: &Request) -> BTreeSet<&'a Call> {
    let sent = words(&request.sent).chain(words(&request.headers));
    sent.filter_map(|word| origins.get(word)).flatten().copied().collect()
}

#[cfg(test)]
mod tests {
    use ordeal_core::suite::Call;

    use crate::baseline::Baseline;
    use crate::observation::Observation;
    use crate::observation::services::Services;
    use crate::testing::ran;

    fn learnt(repetitions: &[Observation; 2]) -> Baseline {
        let mut baseline = Baseline::of(&repetitions[0], &repetitions[1]);
        baseline.learn_calls(repetitions, &Services::default());
        baseline
    }

    fn first(route: &str) -> Call {
        Call { route: route.to_owned(), nth: 1 }
    }

    #[test]
    fn an_answer_repeats_earlier_ids_and_has_the_old_value_where_it_is_fresh() {
        let suite = |n: u32, receipt: u32| {
            ran(&format!("POST /users 201 =u{n}; POST /orders/{n} 200 =[u{n},{n},1,10:00:0{n},{receipt}]"))
        };
        let answer = |baseline: &Baseline| baseline.predict_answer(&suite(7, 0).requests)?.1.body;
        assert_eq!(answer(&learnt(&[suite(1, 5), suite(2, 5)])).as_deref(), Some("[u7,7,1,10:00:01,5]"));
        assert_eq!(answer(&learnt(&[suite(1, 5), suite(2, 6)])).as_deref(), Some("[u7,7,1,10:00:01,5]"));

        // Two counters are in step at first.
        let mut in_step = learnt(&[suite(1, 1), suite(2, 2)]);
        assert_eq!(answer(&in_step).as_deref(), Some("[u7,7,1,10:00:01,7]"));
        in_step.check_predictions(&suite(3, 4).requests);
        assert_eq!(answer(&in_step).as_deref(), Some("[u7,7,1,10:00:01,1]"));
    }

    #[test]
    fn requests_depend_on_an_answer_if_they_send_its_fresh_id() {
        for order in ["=oN", "@/orders/oN"] {
            let suite = |n: &str| {
                let text = "PUT /items/iN 200; POST /orders 201 ORDER; GET /orders/oN 200 =rN; GET /receipts/rN 200; \
                            GET /items/iN 200 =4";
                ran(&text.replace("ORDER", order).replace('N', n))
            };
            let baseline = learnt(&[suite("1"), suite("2")]);
            let depends = |route| baseline.depends_on(&first(route), &first("POST /orders"));
            assert_eq!(
                ["GET /orders/*", "GET /receipts/*", "GET /items/*"].map(depends),
                [true, true, false]
            );
        }
    }

    #[test]
    fn a_redirect_is_usual_if_only_its_ids_differ() {
        let suite = |location: &str| ran(&format!("POST /orders 303 @{location}"));
        let baseline = learnt(&[suite("/orders/1?new=1"), suite("/orders/2?new=1")]);
        let is_unusual = |location| {
            let reply = suite(location).requests.remove(0).reply.unwrap();
            baseline.is_unusual_redirect(&first("POST /orders"), 303, &reply)
        };
        assert_eq!(["/orders/9?new=1", "/cart", "/orders/9?error=1"].map(is_unusual), [false, true, true]);
    }
}
