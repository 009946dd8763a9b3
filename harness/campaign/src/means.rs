//! Means of a few runs, and confidence intervals for the difference between two builds.

use ordeal_core::sorting::sort_by;

/// A confidence interval for the difference of two means.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Difference {
    /// The lower bound.
    pub from: f64,
    /// The upper bound.
    pub to: f64,
}

impl Difference {
    /// Whether the second mean is higher (`true`) or lower; `None` if the difference is not significant.
    pub fn direction(self) -> Option<bool> {
        (self.from > 0.0 || self.to < 0.0).then_some(self.from > 0.0)
    }
}

/// The mean.
pub fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len() as f64
}

/// The median; `None` without values.
pub fn median(mut values: Vec<f64>) -> Option<f64> {
    sort_by(&mut values, f64::total_cmp);
    let middle = values.len() / 2;
    match values.len() % 2 {
        0 => Some((values.get(middle.checked_sub(1)?)? + values.get(middle)?) / 2.0),
        _ => values.get(middle).copied(),
    }
}

/// The confidence interval for the difference of the means, `b` minus `a` (Welch 1947); `None` with fewer than two
/// values each. `step`: the resolution to which values are rounded.
pub fn difference(a: &[f64], b: &[f64], step: f64, confidence: f64) -> Option<Difference> {
    if a.len() < 2 || b.len() < 2 {
        return None;
    }
    let ((va, na), (vb, nb)) = (variance_of_mean(a, step), variance_of_mean(b, step));
    let spread = va + vb;
    let freedom = if spread > 0.0 { spread.powi(2) / (va.powi(2) / na + vb.powi(2) / nb) } else { na + nb };
    let margin = quantile(confidence, freedom.floor().max(1.0) as u32) * spread.sqrt();
    let middle = mean(b) - mean(a);
    Some(Difference { from: middle - margin, to: middle + margin })
}

/// Like [`difference`], for pairs of values that were measured under the same conditions, such as a seed (Student's
/// paired test). `None` with fewer than two pairs.
pub fn paired_difference(pairs: &[(f64, f64)], step: f64, confidence: f64) -> Option<Difference> {
    if pairs.len() < 2 {
        return None;
    }
    let differences: Vec<f64> = pairs.iter().map(|(a, b)| b - a).collect();
    // Both values of a pair are rounded.
    let (variance, freedom) = variance_of_mean(&differences, step * std::f64::consts::SQRT_2);
    let (middle, margin) = (mean(&differences), quantile(confidence, freedom as u32) * variance.sqrt());
    Some(Difference { from: middle - margin, to: middle + margin })
}

/// The variance of a mean, and its degrees of freedom.
fn variance_of_mean(values: &[f64], step: f64) -> (f64, f64) {
    let (mean, freedom) = (mean(values), (values.len() - 1) as f64);
    let squares: f64 = values.iter().map(|value| (value - mean).powi(2)).sum();
    // Rounding adds variance, even if all values are equal.
    ((squares / freedom + step * step / 12.0) / values.len() as f64, freedom)
}

/// The two-sided quantile of Student's t-distribution with this many degrees of freedom.
fn quantile(probability: f64, freedom: u32) -> f64 {
    let (mut low, mut high) = (0.0, 1.0);
    while within(high, freedom) < probability {
        high *= 2.0;
    }
    for _ in 0..60 {
        let middle = (low + high) / 2.0;
        if within(middle, freedom) < probability { low = middle } else { high = middle }
    }
    high
}

/// The probability that such a value lies between `-t` and `t` (Abramowitz and Stegun, 26.7.3 and 26.7.4).
fn within(t: f64, freedom: u32) -> f64 {
    let angle = (t / f64::from(freedom).sqrt()).atan();
    let (sine, cosine) = angle.sin_cos();
    let odd = freedom % 2 == 1;
    let (mut term, mut sum) = if odd { (cosine, 0.0) } else { (1.0, 0.0) };
    let mut k = if odd { 1 } else { 0 };
    while k + 2 <= freedom {
        sum += term;
        k += 2;
        term *= cosine * cosine * f64::from(k - 1) / f64::from(k);
    }
    match odd {
        true => (angle + sine * sum) * std::f64::consts::FRAC_2_PI,
        false => sine * sum,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_match_published_tables() {
        for (probability, freedom, expected) in [
            (0.95, 1, 12.706),
            (0.95, 2, 4.303),
            (0.95, 4, 2.776),
            (0.95, 5, 2.571),
            (0.95, 9, 2.262),
            (0.99, 10, 3.169),
            (0.99, 120, 2.617),
        ] {
            let found = quantile(probability, freedom);
            assert!((found - expected).abs() < 0.001, "{probability}, {freedom}: {found}");
        }
    }

    #[test]
    fn pairs_remove_the_variance_that_both_values_share() {
        let pairs = [(100.0, 101.0), (200.0, 202.0), (300.0, 303.0)];
        let by = paired_difference(&pairs, 0.0, 0.95).unwrap();
        let margin = 4.303 / 3.0_f64.sqrt();
        assert!((by.from - (2.0 - margin)).abs() < 0.001 && (by.to - (2.0 + margin)).abs() < 0.001, "{by:?}");
        assert_eq!(paired_difference(&pairs[..1], 0.0, 0.95), None);
    }

    #[test]
    fn the_median_lies_in_the_middle() {
        assert_eq!(median(vec![3.0, 1.0, 2.0]), Some(2.0));
        assert_eq!(median(vec![4.0, 1.0, 2.0, 3.0]), Some(2.5));
        assert_eq!(median(Vec::new()), None);
    }

    #[test]
    fn only_a_shift_beyond_the_noise_is_significant() {
        let a = [10.0, 11.0, 9.0, 10.5, 9.5];
        let noise = difference(&a, &[10.2, 9.4, 11.3, 9.9, 10.4], 0.0, 0.99).unwrap();
        assert_eq!(noise.direction(), None, "{noise:?}");
        let shifted: Vec<f64> = a.iter().map(|value| value + 5.0).collect();
        assert_eq!(difference(&a, &shifted, 0.0, 0.99).unwrap().direction(), Some(true));
        assert_eq!(difference(&shifted, &a, 0.0, 0.99).unwrap().direction(), Some(false));
        assert_eq!(difference(&[1.0], &a, 0.0, 0.99), None);
        assert_eq!(difference(&[2.0, 2.0], &[2.0, 2.0], 0.0, 0.99).unwrap().direction(), None);
        assert_eq!(difference(&[0.0, 0.0], &[100.0, 100.0], 100.0, 0.99).unwrap().direction(), None);
    }
}
