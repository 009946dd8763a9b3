//! The key `headers`, whose values are secrets.

use std::collections::BTreeMap;

use ordeal_os::secrets::{self, NamedValue};
use ordeal_workloads::internal::Service;

use super::Manifest;

/// Masking a shorter value, or one of these headers, would only make a run unreadable.
const SECRET_BYTES_MIN: usize = 6;
const PUBLIC: [&str; 3] = ["accept", "content-type", "host"];

impl Manifest {
    /// Checks the headers, and has their values masked in all that a run records.
    pub(super) fn take_headers(&self) -> Result<(), String> {
        Service::new(&self.headers, BTreeMap::new()).map_err(|error| error.to_string())?;
        let mut named = BTreeMap::new();
        for (name, value) in &self.headers {
            // A service may repeat a token without the scheme before it.
            let token = value.strip_prefix("Bearer ").or(value.strip_prefix("Basic ")).unwrap_or(value);
            if token.len() >= SECRET_BYTES_MIN && !PUBLIC.contains(&name.to_lowercase().as_str()) {
                named.insert(name.clone(), NamedValue { value: token.to_owned(), is_secret: true });
            }
        }
        secrets::add(named);
        Ok(())
    }
}
