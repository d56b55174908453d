//! `everdesk knowledge train` and `try` without the node, for work on the matcher: it builds without RocksDB.

use clap::Parser;
use matcher::cli;

#[derive(Parser)]
enum Command {
    /// Train a model file from labeled questions
    Train(cli::TrainArgs),
    /// Measure accuracy on labeled questions
    Try(cli::TryArgs),
}

fn main() -> anyhow::Result<()> {
    match Command::parse() {
        Command::Train(args) => cli::train(args),
        Command::Try(args) => cli::try_model(args),
    }
}
