//! Lets programs find the RocksDB that they were linked with, when it was not compiled into them. Every crate whose tests or
//! programs use `storage` has this build script.

pub fn main() {
    // No path: it would be looked for beside each crate, and a missing one makes cargo build the crate again every time.
    println!("cargo:rerun-if-env-changed=ROCKSDB_LIB_DIR");
    if let Ok(dir) = std::env::var("ROCKSDB_LIB_DIR") {
        println!("cargo:rustc-link-arg=-Wl,-rpath,{dir}");
    }
}
