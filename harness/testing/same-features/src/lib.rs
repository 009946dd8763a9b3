//! Cargo enables only the features that the selected packages ask for, so `cargo test -p NAME` would compile most
//! libraries again for each `NAME`. Every crate has this empty one as a dev-dependency, and it depends on the libraries
//! that enable features of others.
