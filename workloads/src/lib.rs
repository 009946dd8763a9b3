//! Workloads: the operations that clients run against a system, its HTTP contract, and the checkers of the results.
//!
//! [`objects`] holds the standard objects, which most systems can serve. Each use case has a folder; its module defines
//! the operations and their conversion from and to [`ordeal_core::Op`], the generators, the client of the HTTP
//! contract, and the list of checkers. [`WORKLOADS`] is the registry that the help texts, `ordeal list` and the tests
//! use. A manifest can declare [`custom`] operations instead, with a [`model`] as a program.

/// The methods of a workload that name it and give its probes, from the constants of its module.
macro_rules! named_by_constants {
    () => {
        fn name(&self) -> &'static str {
            NAME
        }

        fn probes(&self, plan: &ordeal_core::Plan) -> Option<Box<dyn ordeal_core::Probes>> {
            crate::use_cases::parts::probes::of(NAME, plan)
        }
    };
}

/// The method `properties` of a workload that has only those that follow from its promises.
macro_rules! usual_properties {
    () => {
        fn properties(&self, plan: &ordeal_core::Plan) -> ordeal_core::Properties {
            crate::promises::properties(self, plan)
        }
    };
}

/// The methods of a business core that has the name of this use case, and all its operations or `only` some.
macro_rules! business_core_of {
    ($use_case:ident $(, only: $is_of_core:expr)?) => {
        named_by_constants!();
        usual_properties!();

        fn is_well_formed(&self, op: &ordeal_core::Op) -> bool {
            $use_case.is_well_formed(op) $(&& $is_of_core(op))?
        }

        fn final_write(&self, plan: &ordeal_core::Plan, attempt: u64) -> Option<ordeal_core::Op> {
            $use_case.final_write(plan, attempt)
        }

        fn mutates(&self, f: &str) -> bool {
            $use_case.mutates(f)
        }
    };
}

/// The methods of a use case that name its business core and the rules of both.
macro_rules! core_and_rules {
    (core: $core:expr, rules: $rules:expr, core_rules: $core_rules:expr) => {
        fn core(&self) -> std::sync::Arc<dyn ordeal_core::Workload> {
            std::sync::Arc::new($core)
        }

        fn rules(&self) -> &'static [ordeal_core::rules::CheckerRules] {
            $rules
        }

        fn core_rules(&self) -> &'static [ordeal_core::rules::CheckerRules] {
            $core_rules
        }
    };
}

/// The methods of a workload that list its promises, and after the semicolon the [`load::draw::Setting`]s of its load.
macro_rules! configured_by {
    ($($promise:expr),*; $($setting:expr),*) => {
        fn promises(&self) -> &'static [ordeal_core::Promise] {
            const { &[$($promise,)* $($setting.promise,)*] }
        }

        fn load_settings(&self) -> &'static [(&'static str, &'static [&'static str])] {
            const { &[$(($setting.promise.name, $setting.values),)*] }
        }
    };
}

mod checking;
pub mod custom;
pub mod http;
mod load;
pub mod objects;
mod promises;
mod registry;
pub mod requests;
mod rules;
mod selection;
#[cfg(test)]
mod tests;
mod use_cases;

pub use checking::probes::NAME as PROBES;
pub use checking::unraced::of_drawn_writes as unraced_writes;
pub use custom::program::Program;
pub use custom::saved::is_decided;
pub use http::service::{BadHeader, Service};
pub use load::read_back::{FinalRead, ReadBack};
pub use load::typed_op::NotMine;
pub use objects::eventual::is_eventual;
pub use objects::lock::expiry::ORPHAN as ORPHAN_LOCK;
pub use objects::register;
pub use objects::resting::RESTING_KEYS;
pub use promises::{has_pattern, untested_retries};
pub use registry::{Entry, WORKLOADS, find};
pub use rules::{RULES, rules_of};
pub use selection::{DUMP, WIDENING, contract_document, contradiction, read_back, variant_of};
pub use use_cases::http_exchange::{HttpExchange, http_exchange, http_request, probe_requests};
pub use use_cases::parts::serving::SERVING;
pub use use_cases::parts::serving::derived::checker as derived_availability;
pub use use_cases::parts::serving::may_be_contended;
pub use use_cases::parts::use_case::{DefaultFaults, Exchange, UseCase};
pub use use_cases::patterns::{PATTERNS, Pattern, find_pattern};
pub use use_cases::{
    accounts, business, claims, inventory, iot, orders, patients, scores, stocks, telecom, trades,
};

pub mod command {
    //! The workload whose load is a command of the user.
    pub use crate::custom::command::*;
}

pub mod forward {
    //! Client programs for use cases.
    pub use crate::http::forward::*;
}

pub mod model {
    //! Linearizability by a model of the user, which is a program in any language.
    pub use crate::custom::model::*;
}
