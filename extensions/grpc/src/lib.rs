//! The messages, client and server of the configuration service, generated from `config.proto`. See
//! docs/reference/grpc.md.

tonic::include_proto!("everdesk.config.v1");

/// Builds the reflection service, which lets clients work without the `.proto` file.
pub fn reflection() -> tonic_reflection::server::Builder<'static> {
    let descriptors = tonic::include_file_descriptor_set!("descriptors");
    tonic_reflection::server::Builder::configure().register_encoded_file_descriptor_set(descriptors)
}
