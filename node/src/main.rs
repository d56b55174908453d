//! The program `everdesk`: sets the allocator, the web pages and the manual, and runs the command line.

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

static MANUAL: &[web::File] = manual::files!();

fn main() -> std::process::ExitCode {
    node_base::http::assets::install([web::FILES, MANUAL].concat().leak());
    node::cli::main()
}
