//! Tests that run the server's code in their own process: the simulation, and the bodies of the fuzz targets.
//! They are separate from `chaos-tests`, so that a change to the server does not recompile that harness.

pub mod fuzz;

#[cfg(feature = "sim")]
pub mod sim;
