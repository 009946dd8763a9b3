//! The real-time order of responses: which of them had arrived before another operation began.

use ordeal_core::Operation;
use ordeal_core::sorting::sort_by_number;

/// The invocation or the completion of an operation, with its response.
pub(crate) enum Boundary<T> {
    Begun(T),
    Ended(T),
}

/// The invocations and completions of the operations that returned these responses, in the order of the history.
pub(crate) fn in_real_time<T: Copy>(
    answers: impl IntoIterator<Item = T>,
    op: impl Fn(&T) -> &Operation<'_>,
) -> Vec<Boundary<T>> {
    let mut steps = Vec::new();
    for answer in answers {
        let (call, ret) = (op(&answer).call, op(&answer).ret);
        steps.extend([(call, Boundary::Begun(answer)), (ret, Boundary::Ended(answer))]);
    }
    sort_by_number(&mut steps, |(at, _)| *at);
    steps.into_iter().map(|(_, step)| step).collect()
}

/// Pairs each response with the one that has the greatest number of those that had arrived before its invocation.
/// Returns pairs in order of invocation, the earlier response first.
pub(crate) fn with_greatest_before<T: Copy, N: PartialOrd>(
    answers: impl IntoIterator<Item = T>,
    op: impl Fn(&T) -> &Operation<'_>,
    number: impl Fn(&T) -> N,
) -> impl Iterator<Item = (T, T)> {
    let mut greatest: Option<T> = None;
    in_real_time(answers, op).into_iter().filter_map(move |step| match step {
        Boundary::Ended(before) => {
            greatest = greatest.filter(|greatest| number(greatest) >= number(&before)).or(Some(before));
            None
        }
        Boundary::Begun(answer) => Some((greatest?, answer)),
    })
}

/// Those of these pairs in which the later response has a smaller number.
pub(crate) fn went_back<T: Copy, N: PartialOrd>(
    answers: impl IntoIterator<Item = T>,
    op: impl Fn(&T) -> &Operation<'_>,
    number: impl Fn(&T) -> N,
) -> Vec<(T, T)> {
    let pairs = with_greatest_before(answers, op, &number);
    pairs.filter(|(greatest, answer)| number(greatest) > number(answer)).collect()
}

/// The responses that could have gone back: before they were asked for, the number was known to be above its lowest.
pub(crate) fn after_a_rise<T: Copy, N: Ord>(
    answers: impl IntoIterator<Item = T> + Clone,
    op: impl Fn(&T) -> &Operation<'_>,
    number: impl Fn(&T) -> N,
) -> Vec<T> {
    let Some(lowest) = answers.clone().into_iter().map(|answer| number(&answer)).min() else {
        return Vec::new();
    };
    let pairs = with_greatest_before(answers, op, &number);
    pairs.filter(|(greatest, _)| number(greatest) > lowest).map(|(_, answer)| answer).collect()
}
