//! See `in_process::fuzz`.

#![no_main]

#[global_allocator]
static ALLOCATOR: in_process::fuzz::CountingAllocator = in_process::fuzz::CountingAllocator;

libfuzzer_sys::fuzz_target!(init: in_process::fuzz::prepare("passkey"), |bytes: &[u8]| {
    in_process::fuzz::named("passkey").run(bytes);
});
