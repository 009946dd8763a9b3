//! Stable sorting that compiles quickly. The standard library's sorts are compiled anew for every type and closure, some
//! 2,000 lines of machine code each time. Here, only integers are sorted, and the generic parts are short.

use std::cmp::Ordering;

/// Sorts by an integer key. Items with equal keys keep their order.
pub fn sort_by_number<T>(items: &mut [T], number: impl Fn(&T) -> u64) {
    if !items.is_sorted_by_key(&number) {
        let mut numbers = Vec::with_capacity(items.len());
        for item in items.iter() {
            numbers.push((number(item), numbers.len() as u32));
        }
        arrange(order(numbers), |a, b| items.swap(a, b));
    }
}

/// Sorts by two integer keys. Items with equal keys keep their order.
pub fn sort_by_numbers<T>(items: &mut [T], numbers: impl Fn(&T) -> (u64, u64)) {
    if !items.is_sorted_by_key(&numbers) {
        let mut keys = Vec::with_capacity(items.len());
        for item in items.iter() {
            let (first, second) = numbers(item);
            keys.push((first, second, keys.len() as u32));
        }
        arrange(order_by_two(keys), |a, b| items.swap(a, b));
    }
}

/// Sorts by any key. Items with equal keys keep their order. Comparisons are indirect calls: not for inner loops.
pub fn sort_by_key<T, K: Ord>(items: &mut [T], key: impl Fn(&T) -> K) {
    sort_by(items, |a, b| key(a).cmp(&key(b)));
}

/// The same with a comparison.
pub fn sort_by<T>(items: &mut [T], compare: impl Fn(&T, &T) -> Ordering) {
    let order = order_by(items.len(), &|a, b| compare(&items[a], &items[b]));
    arrange(order, |a, b| items.swap(a, b));
}

fn order_by(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<u32> {
    let mut order: Vec<u32> = (0..count as u32).collect();
    order.sort_by(|&a, &b| compare(a as usize, b as usize));
    order
}

/// Sorts pairs of key and position, and returns the positions.
pub fn order(mut numbers: Vec<(u64, u32)>) -> Vec<u32> {
    if !insert_each(&mut numbers) {
        numbers.sort_unstable();
    }
    numbers.into_iter().map(|(_, place)| place).collect()
}

/// Insertion sort, which is fastest if each item is close to its final position, as in a list of operations sorted by
/// completion. Otherwise, it gives up and returns `false`.
fn insert_each(numbers: &mut [(u64, u32)]) -> bool {
    let mut moves_left = 8 * numbers.len();
    for next in 1..numbers.len() {
        let number = numbers[next];
        let mut at = next;
        while at > 0 && numbers[at - 1] > number {
            numbers[at] = numbers[at - 1];
            at -= 1;
        }
        numbers[at] = number;
        match moves_left.checked_sub(next - at) {
            Some(left) => moves_left = left,
            None => return false,
        }
    }
    true
}

fn order_by_two(mut numbers: Vec<(u64, u64, u32)>) -> Vec<u32> {
    numbers.sort_unstable();
    numbers.into_iter().map(|(.., place)| place).collect()
}

/// Rearranges items by swaps so that position `i` gets the item from `order[i]`.
pub fn arrange(mut order: Vec<u32>, mut swap: impl FnMut(usize, usize)) {
    // Follows each cycle of the permutation. A finished position points to itself.
    for first in 0..order.len() {
        let mut at = first;
        while order[at] as usize != first {
            let from = order[at] as usize;
            swap(at, from);
            order[at] = at as u32;
            at = from;
        }
        order[at] = at as u32;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nearly_sorted_and_shuffled_numbers_are_sorted() {
        for reach in [1, 5, 1_000] {
            let mut rng = crate::Rng::new(reach);
            let numbers: Vec<(u64, u32)> =
                (0..1_000).map(|at| (u64::from(at) + rng.below(reach), at)).collect();
            let mut sorted = numbers.clone();
            sorted.sort_unstable();
            assert_eq!(insert_each(&mut numbers.clone()), reach < 1_000);
            assert_eq!(order(numbers), sorted.into_iter().map(|(_, at)| at).collect::<Vec<_>>());
        }
    }

    #[test]
    fn sorting_is_stable() {
        for numbers in [vec![], vec![3], vec![1, 2, 3], vec![3, 1, 2, 0], vec![5, 5, 1, 9, 5, 0, 2, 2]] {
            let items: Vec<(u64, usize)> = numbers.into_iter().zip(0..).collect();
            let mut expected = items.clone();
            expected.sort_by_key(|item| item.0);
            let mut by_one = items.clone();
            sort_by_number(&mut by_one, |item| item.0);
            let mut by_two = items.clone();
            sort_by_numbers(&mut by_two, |item| (item.0 / 2, item.0 % 2));
            let mut by_text = items.clone();
            sort_by_key(&mut by_text, |item| item.0.to_string());
            assert_eq!([&by_one, &by_two, &by_text], [&expected; 3]);
        }
    }
}
