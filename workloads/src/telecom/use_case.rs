//! `telecom` as a [`UseCase`].

use std::sync::Arc;

use ordeal_core::{Op, Workload};
use serde_json::Value;

use super::Telecom;
use crate::use_case::{Exchange, UseCase};

impl UseCase for Telecom {
    fn core(&self) -> Arc<dyn Workload> {
        Arc::new(Telecom)
    }

    fn exchange(&self, _op: &Op, _output: Option<&Value>) -> Option<Exchange> {
        None
    }
}
