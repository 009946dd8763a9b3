//! Tests the use cases on services other than the reference nodes.

mod accounts;
mod demands;
mod frameworks;
mod iot;
mod orders;
mod patients;
mod planning;
mod scores;
mod stocks;
mod telecom;
