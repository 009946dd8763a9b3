//! `scores` as a [`UseCase`].

use std::sync::Arc;

use ordeal_core::{Op, Workload};
use serde_json::Value;

use super::Scores;
use crate::use_case::{Exchange, UseCase};

impl UseCase for Scores {
    fn core(&self) -> Arc<dyn Workload> {
        Arc::new(Scores)
    }

    fn exchange(&self, _op: &Op, _output: Option<&Value>) -> Option<Exchange> {
        None
    }
}
