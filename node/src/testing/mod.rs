//! Entry points for the simulation and the fuzzers.

#[doc(hidden)]
pub mod fuzzing;
#[cfg(feature = "sim")]
pub mod sim;
