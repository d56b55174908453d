//! Exports the simulation's `getrandom`. Some crates look that symbol up at run time, and would otherwise miss it.

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    // See storage/rpath.rs.
    println!("cargo:rerun-if-env-changed=ROCKSDB_LIB_DIR");
    if let Ok(dir) = std::env::var("ROCKSDB_LIB_DIR") {
        println!("cargo:rustc-link-arg=-Wl,-rpath,{dir}");
    }
    println!("cargo:rustc-link-arg-bin=everdesk-sim=-Wl,--export-dynamic-symbol=getrandom");
}
