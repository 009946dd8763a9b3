//! Leases. They never expire, because this crate reads no clock.

use super::{State, unknown};
use crate::{Op, Outcome};

impl State {
    pub(super) fn lease(&mut self, _client: u64, op: &Op) -> Outcome {
        let exists = self.leases.contains(&op.key);
        match &*op.f {
            "grant" => {
                self.leases.insert(op.key.clone());
                Outcome::Ok(op.value.clone())
            }
            "renew" => {
                if self.affected_by("dropped-lease") {
                    self.leases.remove(&op.key);
                }
                Outcome::Ok(exists.into())
            }
            "observe" => Outcome::Ok(exists.into()),
            _ => unknown(op),
        }
    }
}
