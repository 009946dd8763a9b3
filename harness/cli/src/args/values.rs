//! Parsers for values on the command line (durations, sizes, rates, shares).

use std::path::PathBuf;
use std::time::Duration;

use ordeal_formats::Format;
use ordeal_planner::{CLIENTS_MAX, Concurrency, RATE_MAX, RATE_MIN, TIME_MS_MAX, Upgrade};

/// Reads the duration of the load; a number without a unit means seconds.
pub(super) fn load_time(text: &str) -> Result<Duration, String> {
    let is_number = !text.is_empty() && text.chars().all(|c| c.is_ascii_digit() || c == '.');
    if is_number { duration(&format!("{text}s")) } else { duration(text) }
}

/// Reads the name or the path of a system. A URL is refused.
pub(super) fn target(text: &str) -> Result<String, &'static str> {
    if text.split_once("://").is_some_and(|(scheme, _)| !scheme.contains('/')) {
        return Err(
            "a service that is already running cannot be tested, because Ordeal must start its nodes in order \
                    to inject faults. Name its Compose file instead, or write a manifest that starts it: `ordeal new \
                    mine` creates one to adapt.",
        );
    }
    Ok(text.to_owned())
}

pub(super) fn target_path(text: &str) -> Result<PathBuf, &'static str> {
    target(text).map(PathBuf::from)
}

/// Reads `10` or `2n`.
pub(super) fn concurrency(text: &str) -> Result<Concurrency, String> {
    match text.strip_suffix('n').unwrap_or(text).parse() {
        Ok(clients @ 1..=CLIENTS_MAX) if text.ends_with('n') => Ok(Concurrency::PerNode(clients)),
        Ok(clients @ 1..=CLIENTS_MAX) => Ok(Concurrency::Total(clients)),
        _ => Err(format!("expected 1 to {CLIENTS_MAX} clients, or a number per node like 2n, not `{text}`")),
    }
}

/// Reads `FROM..TO`; the dots in `../` belong to a path.
pub(super) fn upgrade(text: &str) -> Result<Upgrade, String> {
    let splits = |at: &usize| {
        let (from, to) = (&text[..*at], &text[at + 2..]);
        !from.is_empty() && !to.is_empty() && !from.ends_with(['/', '.'])
    };
    let at = text.match_indices("..").map(|(at, _)| at).find(splits);
    let at = at.ok_or("expected the old and the new version, as in `3.4..3.5`")?;
    Ok(Upgrade::new(&text[..at], &text[at + 2..]))
}

/// Operations per second; `None` means the maximum.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Rate(pub(crate) Option<f64>);

/// Reads `500ms`, `2.5s`, `2m` or `1h`.
pub(super) fn duration(text: &str) -> Result<Duration, String> {
    let expected = || format!("expected a duration like 500ms, 30s, 2m or 1h, not `{text}`");
    let ms = ordeal_core::arguments::time_us(text).ok_or_else(expected)?.div_ceil(1_000);
    (ms <= TIME_MS_MAX).then(|| Duration::from_millis(ms)).ok_or_else(|| "at most 168h".to_owned())
}

/// Reads `500MB`, `2GB` or `1GiB`.
pub(super) fn size(text: &str) -> Result<usize, String> {
    // The library would take `2` as bytes, and `2gb` without saying whether those are bits.
    let bytes = parse_size::parse_size(text).ok().and_then(|bytes| usize::try_from(bytes).ok());
    match bytes {
        Some(bytes) if text.ends_with('B') => Ok(bytes),
        _ => Err(format!("expected a size like 500MB or 2GB, not `{text}`")),
    }
}

pub(super) fn format(text: &str) -> Result<Format, String> {
    Format::named(text).ok_or_else(|| {
        let known: Vec<_> = Format::ALL.iter().map(|f| f.name()).collect();
        format!("expected one of {}", known.join(", "))
    })
}

pub(super) fn json(text: &str) -> Result<serde_json::Value, String> {
    serde_json::from_str(text).map_err(|e| format!("expected JSON: {e}"))
}

pub(super) fn rate(text: &str) -> Result<Rate, String> {
    if text == "max" {
        return Ok(Rate(None));
    }
    match text.parse::<f64>() {
        Ok(rate) if (RATE_MIN..=RATE_MAX).contains(&rate) => Ok(Rate(Some(rate))),
        _ => Err(format!("expected operations per second from 0.001 to 10000000, or `max`, not `{text}`")),
    }
}

/// Reads `1%` or `0.05%`, in parts per million.
pub(super) fn share(text: &str) -> Result<u64, String> {
    let percent = text.strip_suffix('%').and_then(|number| number.parse::<f64>().ok());
    match percent {
        Some(percent) if (0.0..=100.0).contains(&percent) => Ok((percent * 10_000.0).round() as u64),
        _ => Err(format!("expected a share from 0% to 100%, not `{text}`")),
    }
}

/// Reads `80%`. The sequential test needs a rate strictly between never and always.
pub(super) fn failure_rate(text: &str) -> Result<f64, String> {
    let millionths = share(text)?;
    match (10_000..=950_000).contains(&millionths) {
        true => Ok(millionths as f64 / 1e6),
        false => Err(format!("expected a share from 1% to 95%, not `{text}`")),
    }
}

#[cfg(test)]
mod tests {
    use ordeal_campaign::Shard;
    use ordeal_engine::campaign::shard::argument as shard;

    use super::*;

    #[test]
    fn durations_sizes_and_rates_are_read_strictly() {
        assert_eq!(duration("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(load_time("2.5"), Ok(Duration::from_millis(2_500)));
        assert_eq!(duration("2m"), Ok(Duration::from_secs(120)));
        for bad in ["", "5", "s", "-1s", "1.5.s", "3 s", "99999999999999999999s", "1000h"] {
            assert!(duration(bad).is_err(), "{bad}");
        }
        assert_eq!((size("2GB"), size("1KiB")), (Ok(2_000_000_000), Ok(1024)));
        for bad in ["", "2", "GB", "-1GB", "2gb", "99999999999999999999GB", "99999999999999GB"] {
            assert!(size(bad).is_err(), "{bad}");
        }
        assert_eq!((share("1%"), share("0.05%"), share("100%")), (Ok(10_000), Ok(500), Ok(1_000_000)));
        for bad in ["", "%", "1", "-1%", "101%", "nan%", "x%"] {
            assert!(share(bad).is_err(), "{bad}");
        }
        assert_eq!(shard("3/20").unwrap(), Shard { part: 3, parts: 20 });
        for bad in ["", "3", "0/20", "21/20", "3/", "/", "-1/2"] {
            assert!(shard(bad).is_err(), "{bad}");
        }
        assert_eq!((failure_rate("80%"), failure_rate("100%").is_err()), (Ok(0.8), true));
        assert_eq!(rate("max"), Ok(Rate(None)));
        for bad in ["0", "-1", "1e-300", "1e300", "nan", "inf", "fast"] {
            assert!(rate(bad).is_err(), "{bad}");
        }
    }
}
