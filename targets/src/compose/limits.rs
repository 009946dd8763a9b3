//! Reads the limits of a service.

use super::fields::Fields;
use super::notes::Notes;
use super::yaml::Node;

#[derive(Default)]
pub(super) struct Limits {
    /// Names, with the soft and the hard limit.
    pub(super) ulimits: Vec<(String, [i64; 2])>,
    pub(super) memory_bytes: Option<i64>,
}

impl Limits {
    /// A value that cannot be read is named as ignored.
    pub(super) fn of(fields: &mut Fields, deploy: &Fields, service: &str, notes: &mut Notes) -> Self {
        let mut limits = Limits::default();
        let ulimits = fields.map("ulimits").inspect_err(|_| notes.ignore(service, "ulimits", ""));
        for (name, value) in ulimits.map(Fields::entries).unwrap_or_default() {
            // Compose leaves out a limit of 0.
            let limit = |key| value.get(key).unwrap_or(&value).text().unwrap_or("0").parse();
            match (limit("soft"), limit("hard")) {
                (Ok(soft), Ok(hard)) if name != "nproc" => limits.ulimits.push((name, [soft, hard])),
                _ => notes.ignore(service, &format!("ulimits.{name}"), ""),
            }
        }
        // These keys stay among the ignored ones, because nothing enforces them.
        let of_deploy = deploy.peek("resources").and_then(|it| it.get("limits")?.get("memory"));
        limits.memory_bytes = of_deploy.or(fields.peek("mem_limit")).and_then(Node::text).and_then(bytes);
        limits
    }
}

/// Reads a size such as `1.5g` or `256MB`.
fn bytes(text: &str) -> Option<i64> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let power = "bkmgt".find(unit.chars().next().unwrap_or('b').to_ascii_lowercase())?;
    let bytes = number.trim().parse::<f64>().ok()? * 1024_f64.powi(power as i32);
    (bytes >= 1.0).then_some(bytes as i64)
}
