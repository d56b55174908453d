//! Entry points for the simulation, the fuzzers and unit tests.

#[doc(hidden)]
pub mod fuzzing;
#[cfg(feature = "sim")]
pub mod sim;
