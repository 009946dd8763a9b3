use ordeal_kit::testing::TestRng;

use super::*;

/// Rules without a bug.
pub(crate) const RULES: Rules = Rules { window_ms: 100, capacity: 20, sources: 2, bug: None };

/// A stock movement.
pub(crate) fn event(id: &str, source: &str, timestamp: u64) -> Event {
    let what = What::Stock { sku: "p1".parse().unwrap(), delta: 1 };
    Event {
        id: id.parse().unwrap(),
        source: source.parse().unwrap(),
        timestamp,
        depends_on: Vec::new(),
        what,
    }
}

pub(crate) fn moved(id: &str, timestamp: u64) -> Event {
    event(id, "s1", timestamp)
}

fn with(bug: Bug) -> Rules {
    Rules { bug: Some(bug), ..RULES }
}

impl Sale {
    fn sent(&mut self, event: Event, rules: Rules) -> Answer {
        self.apply(Position::default(), Command::Submit { event, clock: None, rules })
    }

    fn idle(&mut self, accepted: u64, quiet_ms: u64, rules: Rules) {
        self.apply(Position::default(), Command::Idle { accepted, quiet_ms, rules });
    }

    fn ids(&self) -> Vec<String> {
        self.page(0, usize::MAX).into_iter().map(|step| step.event.id.into()).collect()
    }
}

/// A sale in which two sources have reached 500, so that the watermark is 400.
fn begun() -> Sale {
    let mut sale = Sale::default();
    sale.sent(event("b1", "s1", 500), RULES);
    sale.sent(event("b2", "s2", 500), RULES);
    sale
}

/// A random event with this number and a timestamp below 1000. Some depend on others: earlier ones, later ones or
/// missing ones.
pub(crate) fn random_event(draws: &mut TestRng, n: u64) -> Event {
    let source = format!("s{}", draws.below(3));
    let mut event = event(&format!("e{n}"), &source, draws.below(1_000));
    for _ in 0..draws.below(3) {
        event.depends_on.push(format!("e{}", (n + 1 + draws.below(35)) % 36).parse().unwrap());
    }
    event.depends_on.retain(|id| *id != event.id);
    event
}

#[test]
fn events_wait_for_earlier_ones_and_late_ones_are_refused() {
    let mut sale = begun();
    assert_eq!(sale.sent(moved("a", 450), RULES), Answer::Accepted { watermark: 400 });
    assert_eq!(sale.sent(moved("late", 400), RULES), Answer::Late { watermark: 400 });
    assert_eq!((sale.processed(), sale.buffered(), sale.accepted()), (0, 3, 3));
    sale.sent(event("c", "s2", 560), RULES);
    sale.sent(event("d", "s3", 550), RULES);
    assert_eq!((sale.watermark(), sale.ids()), (450, vec!["a".to_owned()]));
    let order = |id: &str| sale.order(&id.parse().unwrap()).status;
    assert_eq!(order("a"), Progress::None, "not an order");
}

#[test]
fn a_retried_event_gets_the_first_answer_and_a_reused_id_is_refused() {
    let mut sale = begun();
    let accepted = sale.sent(moved("a", 450), RULES);
    sale.sent(event("c", "s2", 900), RULES);
    sale.sent(event("d", "s1", 900), RULES);
    assert_eq!(sale.sent(moved("a", 450), RULES), accepted, "the event has been processed since");
    assert_eq!(sale.sent(moved("a", 451), RULES), Answer::OtherEvent);
    let late = sale.sent(moved("late", 700), RULES);
    sale.sent(event("e", "s2", 1_900), RULES);
    sale.sent(event("f", "s1", 1_900), RULES);
    assert_eq!(sale.sent(moved("late", 700), RULES), late);
    assert_eq!(sale.ids().iter().filter(|id| *id == "a").count(), 1);
    sale.sent(event("g", "s1", 1_950), RULES);
    sale.sent(event("g", "s1", 1_950), with(Bug::NoDedupe));
    sale.idle(sale.accepted(), 500, RULES);
    assert_eq!(sale.ids().iter().filter(|id| *id == "g").count(), 2, "the bug processes it again");
}

#[test]
fn an_event_refused_by_a_full_buffer_can_be_retried() {
    let mut sale = begun();
    for n in 0..RULES.capacity - 2 {
        sale.sent(moved(&format!("e{n}"), 450 + n as u64), RULES);
    }
    assert_eq!((sale.buffered(), sale.sent(moved("a", 480), RULES)), (RULES.capacity, Answer::Full));
    let overflowed = |bug| {
        let mut sale = sale.clone();
        let answer = sale.sent(moved("a", 480), with(bug));
        (answer, sale.buffered())
    };
    assert_eq!(overflowed(Bug::RefusedYetKept), (Answer::Full, RULES.capacity + 1));
    let accepted = Answer::Accepted { watermark: 400 };
    assert_eq!(overflowed(Bug::OverflowDropsOldest), (accepted, RULES.capacity));
    sale.idle(sale.accepted(), 60, RULES);
    assert_eq!((sale.watermark(), sale.buffered()), (460, RULES.capacity - 11));
    assert_eq!(sale.sent(moved("a", 480), RULES), Answer::Accepted { watermark: 460 });
}

#[test]
fn idle_time_counts_only_if_no_event_was_accepted_meanwhile() {
    let mut sale = begun();
    assert!(!sale.would_process_after(99, &RULES) && sale.would_process_after(100, &RULES));
    sale.idle(1, 900, RULES);
    assert_eq!(sale.watermark(), 400);
    sale.idle(2, 900, RULES);
    assert_eq!((sale.watermark(), sale.buffered()), (1_300, 0));
    let mut buggy = begun();
    buggy.idle(1, 900, with(Bug::IdleUnchecked));
    assert_eq!(buggy.watermark(), 1_300);
}

#[test]
fn a_snapshot_includes_waiting_and_processed_events() {
    let mut sale = begun();
    sale.sent(moved("a", 450), RULES);
    sale.idle(3, 60, RULES);
    let mut again: Sale = serde_json::from_str(&serde_json::to_string(&sale).unwrap()).unwrap();
    for sale in [&mut sale, &mut again] {
        assert_eq!(sale.sent(moved("a", 450), RULES), Answer::Accepted { watermark: 400 });
        sale.idle(3, 1_000, RULES);
    }
    assert_eq!(again.page(0, 10), sale.page(0, 10));
    assert_eq!(again.ids(), ["a", "b1", "b2"]);
    assert_eq!(again.page(2, 10)[0].position, 2);
    assert!(again.page(u64::MAX, 10).is_empty());
}

#[test]
fn the_order_of_arrival_within_the_window_does_not_matter() {
    let mut draws = TestRng(11);
    for _ in 0..100 {
        let mut events: Vec<Event> = (0..15).map(|n| random_event(&mut draws, n)).collect();
        events.iter_mut().for_each(|event| event.timestamp = 1_000 + event.timestamp / 11);
        let mut sequences = Vec::new();
        for _ in 0..2 {
            let mut sale = begun();
            draws.shuffle(&mut events);
            for event in &events {
                assert!(matches!(sale.sent(event.clone(), RULES), Answer::Accepted { .. }));
            }
            sale.idle(sale.accepted(), 2_000, RULES);
            sequences.push((sale.page(0, 100), sale.buffered()));
        }
        assert_eq!((sequences[0].0.len(), sequences[0].1), (17, 0));
        assert_eq!(sequences[0], sequences[1]);
    }
}
