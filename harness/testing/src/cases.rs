//! Shortens the long randomised tests.

use std::ops::Div;

/// How many of `all` cases to try. With `ORDEAL_TEST_ONE_IN=200`, it is one in 200.
pub fn cases<T: From<u16> + Div<Output = T>>(all: T) -> T {
    let Ok(divisor) = std::env::var("ORDEAL_TEST_ONE_IN") else { return all };
    all / divisor.parse::<u16>().expect("ORDEAL_TEST_ONE_IN is a number").into()
}
