//! Shortens the largest randomised tests.

use std::ops::Div;

/// The environment variable that replaces [`DEFAULT_ONE_IN`].
const ONE_IN: &str = "ORDEAL_TEST_ONE_IN";
const DEFAULT_ONE_IN: u16 = 500;

/// How many of `all` cases to try: one in 500, or all of them with `ORDEAL_TEST_ONE_IN=1`.
pub fn cases<T: From<u16> + Div<Output = T>>(all: T) -> T {
    let divisor = match std::env::var(ONE_IN) {
        Ok(divisor) => divisor.parse().expect("ORDEAL_TEST_ONE_IN is a number"),
        Err(_) => DEFAULT_ONE_IN,
    };
    all / divisor.into()
}
