//! Compiles the adapters through which RocksDB uses our encrypted files and checksums.

mod rpath;

const ADAPTER: &str = "src/encrypted/file_system.cc";
const CHECKSUM: &str = "src/checksum.cc";

fn main() {
    rpath::main();
    // The packaged RocksDB has the same version as these headers (ADR 0030).
    let sources = std::env::var("DEP_ROCKSDB_CARGO_MANIFEST_DIR").expect("librocksdb-sys names its directory");
    println!("cargo:rerun-if-changed={ADAPTER}");
    cc::Build::new()
        .cpp(true)
        .std("c++20")
        .define("NDEBUG", None)
        // This links whether or not RocksDB was built with type information.
        .flag("-fno-rtti")
        .flag(format!("-isystem{sources}/rocksdb/include"))
        .file(ADAPTER)
        .compile("encrypted_file_system");
    println!("cargo:rerun-if-changed={CHECKSUM}");
    // Only RocksDB calls these functions, so the linker would otherwise leave them out.
    cc::Build::new().cpp(true).std("c++20").link_lib_modifier("+whole-archive").file(CHECKSUM).compile("checksum");
}
