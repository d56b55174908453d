//! Accepts client connections over HTTP and HTTPS, and obtains and renews the certificates.

pub mod clients;
pub mod https;
