//! Detects the type of an uploaded file, cleans its name, and re-encodes images without their metadata.
//! Invariant: this crate only computes. It uses neither the network nor the cluster.

mod color;
pub mod file_type;
pub mod fuzzing;
pub mod name;
pub mod picture;
pub mod shrink;
pub mod streamed;
mod strip_gps;
