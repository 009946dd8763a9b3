//! Time stamps: numbers in any unit, and dates.

use chrono::{DateTime, Datelike, NaiveDate};
use serde_json::Value;

/// A time that can be compared with the others of its file, whatever their unit. In billionths of that unit.
pub(crate) type Stamp = u128;

const BILLION: Stamp = 1_000_000_000;

/// Reads a number in any unit, or a date with a time.
pub(crate) fn stamp(value: &Value) -> Option<Stamp> {
    if let Some(text) = value.as_str() {
        return of_date(text);
    }
    let whole = value.as_u64().map(of_whole);
    whole.or_else(|| value.as_f64().filter(|n| *n >= 0.0).map(|n| (n * 1e9) as Stamp))
}

pub(crate) fn of_whole(time: u64) -> Stamp {
    Stamp::from(time) * BILLION
}

/// Reads `2024-09-27T16:08:16`, perhaps followed by a fraction and an offset from UTC.
fn of_date(text: &str) -> Option<Stamp> {
    let number = |text: &str, from: usize, digits: usize| text.get(from..from + digits)?.parse::<i64>().ok();
    let [month, day, hour, minute, second] = [5, 8, 11, 14, 17].map(|from| number(text, from, 2));
    let date = NaiveDate::from_ymd_opt(number(text, 0, 4)? as i32, month? as u32, day? as u32)?;
    let days = i64::from(date.num_days_from_ce());
    let rest = text.get(19..)?.trim_start_matches(['.', ',']);
    let (fraction, zone) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
    let zone = zone.replace([':', ' '], "");
    let offset_minutes = 60 * number(&zone, 1, 2).unwrap_or(0) + number(&zone, 3, 2).unwrap_or(0);
    let to_utc = if zone.starts_with('-') { offset_minutes } else { -offset_minutes };
    let seconds = ((days * 24 + hour?) * 60 + minute? + to_utc) * 60 + second?;
    Some(Stamp::try_from(seconds).ok()? * BILLION + format!("{fraction:0<9.9}").parse::<Stamp>().ok()?)
}

/// A time in seconds since 1970, written like `20261218T164547Z`.
pub fn compact_utc(seconds: u64) -> String {
    let time = DateTime::from_timestamp(seconds.cast_signed(), 0).unwrap_or_default().naive_utc();
    format!("{}T{}Z", time.date(), time.time()).replace(['-', ':'], "")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn times_are_written_by_the_calendar() {
        for (seconds, expected) in [
            (0, "19700101T000000Z"),
            (951_782_399, "20000228T235959Z"),
            (951_782_400, "20000229T000000Z"),
            (1_709_251_199, "20240229T235959Z"),
            (1_709_251_200, "20240301T000000Z"),
            (1_798_761_599, "20261231T235959Z"),
            (4_107_542_400, "21000301T000000Z"),
        ] {
            assert_eq!(compact_utc(seconds), expected);
        }
    }

    #[test]
    fn stamps_of_one_kind_can_be_compared() {
        for (earlier, later) in [
            (json!(3), json!(3.5)),
            (json!(1_718_000_000.25), json!(1_718_000_001)),
            (json!("2024-09-27T16:08:16.9Z"), json!("2024-09-27T16:08:17Z")),
            (json!("2024-09-27 16:08:16,05"), json!("2024-09-27 16:08:16,5")),
            (json!("2024-03-01T01:00:00+02:00"), json!("2024-02-29T23:00:01Z")),
            (json!("2025-01-01T00:29:59Z"), json!("2024-12-31T21:00:00-0330")),
        ] {
            assert!(stamp(&earlier).unwrap() < stamp(&later).unwrap(), "{earlier} {later}");
        }
        assert_eq!(stamp(&json!("yesterday")), None);
        assert_eq!(stamp(&json!(-1)), None);
    }
}
