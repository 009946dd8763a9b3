//! `claims` as a [`UseCase`].

use std::sync::Arc;

use ordeal_core::{Op, Workload};
use serde_json::Value;

use super::Claims;
use super::business::Business;
use crate::use_case::{Exchange, UseCase};

impl UseCase for Claims {
    fn core(&self) -> Arc<dyn Workload> {
        Arc::new(Business)
    }

    fn exchange(&self, _op: &Op, _output: Option<&Value>) -> Option<Exchange> {
        None
    }
}
