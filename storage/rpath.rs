//! Lets programs find RocksDB at run time when it is linked dynamically. Every crate whose tests or programs use
//! `storage` has this build script.

pub fn main() {
    // Do not watch a file path: cargo would resolve it relative to each crate, and rebuild the crate every time if the
    // path is missing.
    println!("cargo:rerun-if-env-changed=ROCKSDB_LIB_DIR");
    println!("cargo:rerun-if-env-changed=ROCKSDB_STATIC");
    if let (Ok(dir), None) = (std::env::var("ROCKSDB_LIB_DIR"), std::env::var_os("ROCKSDB_STATIC")) {
        println!("cargo:rustc-link-arg=-Wl,-rpath,{dir}");
    }
}
