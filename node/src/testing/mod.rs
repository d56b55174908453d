//! Entry points for the simulation, the fuzzers and the tests of real nodes.

#[doc(hidden)]
pub mod fuzzing;
#[cfg(feature = "sim")]
pub(crate) mod route_tables;
#[cfg(feature = "sim")]
pub mod sim;
