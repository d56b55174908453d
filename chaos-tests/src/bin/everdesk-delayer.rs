//! The program that delays packets. `lab::delay` starts it in a network namespace.
//! Invariant: it exits when its standard input is closed.

fn main() -> anyhow::Result<()> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    harness::lab::delay::run_delayer(&args)
}
