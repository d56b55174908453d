//! The standard output of commands. Invariant: a command exits quietly when its reader closes the pipe, as in
//! `everdesk status | head`.

use std::io::{self, ErrorKind, Write};

/// Standard output, for everything that is not written by `println!`.
pub struct Output;

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        exit_on_broken_pipe(io::stdout().write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        exit_on_broken_pipe(io::stdout().flush())
    }
}

fn exit_on_broken_pipe<T>(written: io::Result<T>) -> io::Result<T> {
    if written.as_ref().is_err_and(|error| error.kind() == ErrorKind::BrokenPipe) {
        storage::exit_now(0);
    }
    written
}

/// Exits quietly on a broken pipe in `println!` too, which would otherwise panic.
pub fn install_broken_pipe_hook() {
    let default_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let is_broken_pipe =
            |text: &String| text.starts_with("failed printing to stdout") && text.contains("Broken pipe");
        if panic.payload().downcast_ref::<String>().is_some_and(is_broken_pipe) {
            storage::exit_now(0);
        }
        default_hook(panic);
    }));
}
