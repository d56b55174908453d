//! Generates the Rust types of the Protobuf frames from the published schema.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=schema/everdesk/v1/chat.proto");
    let files = protox::compile(["everdesk/v1/chat.proto"], ["schema"])?;
    // With sorted maps, equal frames encode to equal bytes.
    Ok(prost_build::Config::new().btree_map(["."]).disable_comments(["."]).compile_fds(files)?)
}
