//! Names the requests of the suite so that another repetition finds them again: by their route, and their number in it.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::suite::Call;

use crate::counter::Counter;
use crate::observation::request::Request;

/// Gives the requests of one repetition their names, in order.
#[derive(Clone, Debug, Default)]
pub struct RequestNamer {
    /// The segments of paths that are the same in every repetition.
    words: BTreeSet<String>,
    routes: Counter<String>,
    /// The names of the reads since the last write, by path and digest.
    reads: BTreeMap<(String, u64), Call>,
}

impl RequestNamer {
    /// Learns from the requests of two repetitions which parts of their paths vary.
    pub(super) fn of(first: &[Request], second: &[Request]) -> Self {
        let words = |requests: &[Request]| -> BTreeSet<String> {
            let segments = requests.iter().flat_map(|request| request.path.split('/'));
            // A number may be a counter of the database that happens to occur in both.
            segments.filter(|segment| segment.parse::<u64>().is_err()).map(str::to_owned).collect()
        };
        RequestNamer { words: &words(first) & &words(second), ..RequestNamer::default() }
    }

    /// The name of the next request, and whether it is new. A read that is repeated before the next write keeps its name,
    /// because the number of polls varies.
    pub fn next(&mut self, request: &Request) -> (Call, bool) {
        let read = (request.path.clone(), request.digest);
        if !request.is_read() {
            self.reads.clear();
        } else if let Some(call) = self.reads.get(&read) {
            return (call.clone(), false);
        }
        let word = |segment| if self.words.contains(segment) { segment } else { "*" };
        let route =
            format!("{} {}", request.method, Vec::from_iter(request.path.split('/').map(word)).join("/"));
        let nth = self.routes.add(route.clone()) + 1;
        let call = Call { route, nth };
        if request.is_read() {
            self.reads.insert(read, call.clone());
        }
        (call, true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::requests;

    #[test]
    fn names_depend_neither_on_ids_nor_on_the_number_of_polls() {
        let mut namer = RequestNamer::of(
            &requests("PUT /v1/users/anna 200; GET /v1/jobs/7 200"),
            &requests("PUT /v1/users/bert 200; GET /v1/jobs/7 200"),
        );
        let later = "GET /v1/jobs/9 200; GET /v1/jobs/9 200; GET /v1/jobs/8 200; PUT /v1/users/carl 200; GET /v1/jobs/9 200";
        let names = requests(later).into_iter().map(|request| namer.next(&request).0);
        let names: Vec<String> = names.map(|call| format!("{} {}", call.route, call.nth)).collect();
        let expected = [
            "GET /v1/jobs/* 1",
            "GET /v1/jobs/* 1",
            "GET /v1/jobs/* 2",
            "PUT /v1/users/* 1",
            "GET /v1/jobs/* 3",
        ];
        assert_eq!(names, expected);
    }
}
