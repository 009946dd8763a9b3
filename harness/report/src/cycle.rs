//! Draws a cycle of dependent transactions, with the reason for each dependency.

use std::f64::consts::{PI, TAU};

use maud::{Markup, html};
use ordeal_core::{Anomaly, Cycle, Dependency};

use crate::format::with_code;

/// A cycle with more dependencies than this is listed, not drawn.
const DRAWN: usize = 12;
const WIDTH: f64 = 640.0;
const HEIGHT: f64 = 300.0;
/// Half the width and height of a transaction.
const BOX: Point = (46.0, 14.0);
/// From the middle to the transactions.
const RADIUS: Point = (230.0, 100.0);

type Point = (f64, f64);

/// The cycle, if the anomaly is one.
pub(crate) fn drawn(anomaly: &Anomaly) -> Markup {
    let Some(Cycle { edges, transactions }) = anomaly.cycle.as_ref().filter(|it| !it.edges.is_empty()) else {
        return html! {};
    };
    html! {
        @if edges.len() <= DRAWN { (graph(edges)) }
        p { "Each of these must come before the next, and the last before the first, so no order is valid:" }
        ol {
            @for Dependency { from, to, kind, why } in edges {
                li { b { (from) " → " (to) } " (" (kind) "): " (with_code(why)) }
            }
        }
        @for transaction in transactions {
            div { code { (transaction) } }
        }
    }
}

fn graph(edges: &[Dependency]) -> Markup {
    let names: Vec<&str> = edges.iter().map(|edge| &*edge.from).collect();
    // Two stand side by side, more begin at the top.
    let first = if names.len() == 2 { PI } else { -PI / 2.0 };
    let angle = |place: f64| first + place * TAU / names.len() as f64;
    html! {
        svg.cycle viewBox=(format!("0 0 {WIDTH} {HEIGHT}")) xmlns="http://www.w3.org/2000/svg" role="img"
            aria-label="transactions that form a cycle" {
            @for (place, edge) in edges.iter().enumerate() {
                (arrow(edge, &[0.0, 0.5, 1.0].map(|part| angle(place as f64 + part)), names.len()))
            }
            @for (place, name) in names.iter().enumerate() {
                @let (x, y) = around(angle(place as f64), 1.0);
                rect.back x=(x - BOX.0) y=(y - BOX.1) width=(2.0 * BOX.0) height=(2.0 * BOX.1) {}
                rect.box.impossible x=(x - BOX.0) y=(y - BOX.1) width=(2.0 * BOX.0) height=(2.0 * BOX.1) rx="4" {}
                text x=(x) y=(y + 4.0) text-anchor="middle" { (name) }
            }
        }
    }
}

/// The point at this angle, at a distance of `radii` from the centre.
fn around(angle: f64, radii: f64) -> Point {
    (WIDTH / 2.0 + RADIUS.0 * radii * angle.cos(), HEIGHT / 2.0 + RADIUS.1 * radii * angle.sin())
}

/// A bent arrow from the first of these angles to the last, with its kind in the middle.
fn arrow(edge: &Dependency, angles: &[f64; 3], all: usize) -> Markup {
    let bend = if all == 2 { 1.1 } else { 1.0 / (PI / all as f64).cos() };
    let (from, over, to) = (around(angles[0], 1.0), around(angles[1], bend), around(angles[2], 1.0));
    let at = |t: f64| {
        let mix = |a: f64, b: f64, c: f64| (1.0 - t).powi(2) * a + 2.0 * t * (1.0 - t) * b + t * t * c;
        (mix(from.0, over.0, to.0), mix(from.1, over.1, to.1))
    };
    // The head touches the box of the transaction, which is drawn over the rest.
    let is_outside = |(x, y): Point| (x - to.0).abs() > BOX.0 + 2.0 || (y - to.1).abs() > BOX.1 + 2.0;
    let end = (0..=100).rev().map(|step| f64::from(step) / 100.0).find(|t| is_outside(at(*t))).unwrap_or(1.0);
    let (tip, before, middle) = (at(end), at((end - 0.05).max(0.0)), at(0.5));
    let turn = (tip.1 - before.1).atan2(tip.0 - before.0).to_degrees();
    html! {
        g {
            title { (edge.why) }
            path.edge d=(format!("M{:.1} {:.1}Q{:.1} {:.1} {:.1} {:.1}", from.0, from.1, over.0, over.1, to.0, to.1)) {}
            path.head d="M0 0L-9 -4V4Z" transform=(format!("translate({:.1} {:.1}) rotate({turn:.0})", tip.0, tip.1)) {}
            text x=(middle.0) y=(middle.1 - 5.0) text-anchor="middle" { (edge.kind) }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::anomaly;

    #[test]
    fn every_dependency_is_drawn_and_explained() {
        let edge = |from, to| json!({ "from": from, "to": to, "kind": "rw", "why": format!("{from} missed <{to}>") });
        let mut anomaly = anomaly("", &[], json!({ "cycle": [edge("T1", "T2"), edge("T2", "T1")] }));
        let page = drawn(&anomaly).into_string();
        assert_eq!(
            (page.matches("<rect class=\"box").count(), page.matches("class=\"edge\"").count()),
            (2, 2),
            "{page}"
        );
        assert!(page.contains("<li><b>T1 → T2</b> (rw): T1 missed &lt;T2&gt;</li>"), "{page}");
        anomaly.cycle = None;
        assert_eq!(drawn(&anomaly).into_string(), "");
    }
}
