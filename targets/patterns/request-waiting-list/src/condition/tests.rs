//! Votes in chosen and in random order.

use ordeal_kit::testing::TestRng;

use super::*;

/// At least `least` of the numbers `0..n`, in random order.
fn some(draw: &mut TestRng, n: usize, least: usize) -> Vec<usize> {
    let mut all: Vec<usize> = (0..n).collect();
    draw.shuffle(&mut all);
    all.truncate(least + draw.index(n - least + 1));
    all
}

pub(crate) fn details(price: u64) -> Details {
    Details { price, volume: 1, counterparty: "p".parse().unwrap() }
}

pub(crate) fn voted(price: u64) -> TradeCopy {
    TradeCopy { vote: Some(details(price)), ..TradeCopy::default() }
}

fn votes(nodes: usize, prices: &[u64], bug: Option<Bug>) -> Option<Decision> {
    let mut tally = Tally::new(nodes, details(1), bug);
    prices.iter().enumerate().filter_map(|(node, price)| tally.take(node, voted(*price))).next()
}

#[test]
fn a_majority_of_the_same_details_confirms_and_a_full_split_rejects() {
    let confirmed = |price| Some(Decision::Confirmed(details(price)));
    assert_eq!(votes(5, &[1, 1], None), None);
    assert_eq!(votes(5, &[1, 1, 1], None), confirmed(1));
    assert_eq!(votes(5, &[1, 2, 1, 2], None), None);
    assert_eq!(votes(5, &[1, 2, 1, 2, 2], None), confirmed(2));
    assert_eq!(votes(5, &[1, 2, 3, 4], None), None, "the last vote is needed for a rejection");
    assert_eq!(votes(5, &[1, 2, 1, 2, 3], None), Some(Decision::Rejected));
    assert_eq!(votes(4, &[1, 2, 1, 2], None), Some(Decision::Rejected));
}

#[test]
fn a_node_is_counted_once_and_a_known_decision_is_final() {
    let mut tally = Tally::new(5, details(1), None);
    for _ in 0..9 {
        assert_eq!(tally.take(3, voted(1)), None);
    }
    assert_eq!(tally.take(0, TradeCopy::default()), None, "it has not voted");
    let known = TradeCopy { decision: Some(Decision::Rejected), ..voted(1) };
    assert_eq!(tally.take(4, known), Some(Decision::Rejected));
}

#[test]
fn the_high_water_mark_is_every_settlement_node() {
    let mut mark = Condition::Kept(Mark::high_water(2, None));
    assert_eq!(mark.take(3, Confirmation::Kept), None);
    assert_eq!(mark.take(3, Confirmation::Kept), None, "a repetition");
    assert_eq!(mark.progress(), (1, 2));
    assert_eq!(mark.take(4, Confirmation::Kept), Some(Outcome::Reached));
    let mut below = Condition::Kept(Mark::high_water(2, Some(Bug::BelowHighWaterMark)));
    assert_eq!(below.take(3, Confirmation::Kept), Some(Outcome::Reached));
}

#[test]
fn bugs_miscount_votes() {
    let confirmed = Some(Decision::Confirmed(details(1)));
    assert_eq!(votes(5, &[1], Some(Bug::FirstConfirmation)), confirmed);
    assert_eq!(votes(5, &[1, 2, 3], Some(Bug::MismatchCounted)), confirmed);
    assert_eq!(votes(5, &[1, 2], Some(Bug::MismatchRejects)), Some(Decision::Rejected));
    let mut twice = Tally::new(5, details(1), Some(Bug::CountedTwice));
    assert_eq!((twice.take(0, voted(1)), twice.take(1, voted(1))), (None, None));
    assert_eq!(twice.take(1, voted(1)), confirmed);
}

#[test]
fn reads_report_only_what_is_certain() {
    let seen = |copies: &[TradeCopy]| look(5, &copies.iter().cloned().enumerate().collect::<Vec<_>>());
    let none = TradeCopy::default;
    assert_eq!(seen(&[voted(1), voted(1)]), Look::TooFew);
    assert_eq!(seen(&[none(), none(), none()]), Look::Undecided { known: false });
    // The two missing nodes may have voted for it too.
    assert_eq!(seen(&[voted(1), none(), none()]), Look::Unclear(details(1)));
    assert_eq!(seen(&[voted(1), none(), none(), none()]), Look::Undecided { known: true });
    assert_eq!(seen(&[voted(1), voted(1), voted(1)]), Look::Decided(Decision::Confirmed(details(1))));
    assert_eq!(seen(&[voted(1), voted(2), voted(3), voted(4)]), Look::Unclear(details(4)));
    let knows = TradeCopy { decision: Some(Decision::Rejected), ..none() };
    assert_eq!(seen(&[none(), none(), knows]), Look::Decided(Decision::Rejected));
}

/// Coordinators with different details contact nodes in random order, with lost and duplicated messages; nodes may
/// learn decisions, and reads evaluate random majorities.
#[test]
fn all_coordinators_and_reads_agree_on_the_decision() {
    let mut decisions = [0; 2];
    for seed in 0..600 {
        let mut draw = TestRng(seed);
        let nodes = 3 + draw.index(6);
        let mut copies = vec![TradeCopy::default(); nodes];
        let proposals = 1 + draw.index(4);
        let mut tallies: Vec<Tally> =
            (0..proposals as u64).map(|p| Tally::new(nodes, details(p), None)).collect();
        let mut decided: Option<Decision> = None;
        for _ in 0..nodes * 8 {
            let node = draw.index(nodes);
            let by = draw.index(proposals);
            let copy = &mut copies[node];
            if copy.vote.is_none() && copy.decision.is_none() {
                copy.vote = Some(details(by as u64));
            }
            let found = if draw.index(4) == 0 { None } else { tallies[by].take(node, copy.clone()) };
            if let Some(found) = found {
                assert_eq!(*decided.get_or_insert_with(|| found.clone()), found, "seed {seed}");
                let node = draw.index(nodes);
                copies[node].decision = Some(found);
            }
            let copies_read = some(&mut draw, nodes, majority(nodes));
            let copies_read: Vec<_> =
                copies_read.into_iter().map(|node| (node, copies[node].clone())).collect();
            match (look(nodes, &copies_read), &decided) {
                (Look::Decided(seen), _) => {
                    assert_eq!(*decided.get_or_insert_with(|| seen.clone()), seen, "seed {seed}");
                }
                (Look::Undecided { .. }, decided) => assert_eq!(*decided, None, "seed {seed}"),
                (Look::Unclear(_), _) => {}
                (Look::TooFew, _) => panic!("a majority is enough"),
            }
        }
        match decided {
            Some(Decision::Confirmed(_)) => decisions[0] += 1,
            Some(Decision::Rejected) => decisions[1] += 1,
            None => {}
        }
    }
    assert!(decisions[0] > 100 && decisions[1] > 30, "{decisions:?}");
}
