//! See `chaos_tests::fuzz`.

#![no_main]

#[global_allocator]
static ALLOCATOR: chaos_tests::fuzz::Counting = chaos_tests::fuzz::Counting;

libfuzzer_sys::fuzz_target!(init: chaos_tests::fuzz::prepare("knowledge_import"), |bytes: &[u8]| {
    chaos_tests::fuzz::named("knowledge_import").run(bytes);
});
