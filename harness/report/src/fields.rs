//! Values for people to read: `{home: 1, away: 0}`. Long ones are cut around the part that matters.

use serde_json::Value;

use crate::keys::mentions;
use crate::pairs::cut;

/// How many elements of each list are shown, as long as the text fits.
const MORE_ELEMENTS: [usize; 4] = [3, 8, 24, 64];
/// An object with more fields than this is a map, and is cut like a list.
const RECORD_FIELDS_MAX: usize = 12;

/// A value in about this many characters. Of long lists, it keeps the elements that mention `focus`, or else the last
/// ones.
pub fn abridged(value: &Value, focus: Option<&str>, chars: usize) -> String {
    let fits = |text: &String| text.chars().count() <= chars;
    let mut text = written(value, focus, 1);
    if fits(&text) {
        for elements in MORE_ELEMENTS {
            let longer = written(value, focus, elements);
            if longer == text || !fits(&longer) {
                break;
            }
            text = longer;
        }
        return text;
    }
    let quoted = focus.and_then(|focus| text.find(&format!("\"{focus}\"")).or_else(|| text.find(focus)));
    let before = quoted.map_or(0, |at| text[..at].chars().count());
    if before <= chars / 2 {
        return cut(&text, chars);
    }
    cut(&format!("…{}", String::from_iter(text.chars().skip(before - chars / 2))), chars)
}

fn written(value: &Value, focus: Option<&str>, elements: usize) -> String {
    let has_focus = |value: &Value| focus.is_some_and(|focus| mentions(value, focus));
    match value {
        Value::Array(items) => {
            let first = items.iter().position(has_focus);
            format!("[{}]", part(items, first, elements, |item| written(item, focus, elements)))
        }
        Value::Object(fields) => {
            let fields = Vec::from_iter(fields);
            let first =
                fields.iter().position(|(name, value)| focus == Some(name.as_str()) || has_focus(value));
            let shown = if fields.len() > RECORD_FIELDS_MAX { elements } else { fields.len() };
            let field =
                |(name, value): &(&String, &Value)| format!("{name}: {}", written(value, focus, elements));
            format!("{{{}}}", part(&fields, first, shown, field))
        }
        other => other.to_string(),
    }
}

/// This many items around the one at `middle`, or from the end.
fn part<T>(items: &[T], middle: Option<usize>, shown: usize, text: impl Fn(&T) -> String) -> String {
    let latest = items.len().saturating_sub(shown);
    let from = middle.map_or(latest, |at| at.saturating_sub(shown / 2).min(latest));
    let gap = |exists: bool| exists.then(|| "…".to_owned());
    let texts = items[from..].iter().take(shown).map(text);
    Vec::from_iter(gap(from > 0).into_iter().chain(texts).chain(gap(from < latest))).join(", ")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn long_values_are_cut_around_the_focus() {
        let events = Vec::from_iter((0..500).map(|n| json!({ "id": format!("o{n}") })));
        let page = json!({ "events": events, "next": 500 });
        assert_eq!(abridged(&page, Some("o40"), 45), r#"{events: […, {id: "o40"}, …], next: 500}"#);
        assert_eq!(abridged(&page, None, 45), r#"{events: […, {id: "o499"}], next: 500}"#);
        let wide = json!({ "a": "ä".repeat(500), "id": "o40" });
        assert!(abridged(&wide, Some("o40"), 45).ends_with(r#"id: "o40"}"#));
    }
}
