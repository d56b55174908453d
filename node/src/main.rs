//! The program `everdesk`: sets the allocator and the web pages, and runs the command line.

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> std::process::ExitCode {
    node_base::http::assets::install(web::FILES);
    node::cli::main()
}
