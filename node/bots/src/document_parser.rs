//! Parses uploaded documents in a child process, so that no file can exhaust the node's memory or CPU.
//! Invariant: the child gets only the file. It has no environment, and can open neither files nor sockets.

use knowledge::{ImportOptions, Parsed};
use node_base::http::problem::Problem;
use rustix::process::{DumpableBehavior, Resource, Rlimit, Signal};
use std::io::{self, BufRead, Read, Write};
use std::os::fd::{FromRawFd, OwnedFd};
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;

/// The argument that makes the binary run `run_child`.
pub const CHILD_ARGUMENT: &str = "internal-parse-document";

const MEMORY_BYTES_MAX: u64 = 512 << 20;
const CPU_TIME_MAX: Duration = Duration::from_secs(8);
/// The child has a low priority, so it needs longer than its CPU time on a busy node.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// Leaves room for names and warnings beside the entries.
const OUTPUT_BYTES_MAX: u64 = 2 * knowledge::FILE_BYTES_MAX as u64;

const EXIT_PANIC: i32 = 101;

/// What the child prints as JSON: the entries, or a message for the user.
type Output = Result<Parsed, String>;

/// Reads the entries of a file. Callers limit how many run at once.
/// # Errors
/// 422 if the file is invalid or exceeds a limit, and 503 if the node cannot parse it now.
pub async fn parse(options: &ImportOptions, bytes: &[u8]) -> Result<Parsed, Problem> {
    // This path names the running binary even after an upgrade has replaced its file.
    let mut command = Command::new("/proc/self/exe");
    command.arg0("everdesk").arg(CHILD_ARGUMENT).env_clear().stderr(Stdio::null());
    command.envs(std::env::var_os("LD_LIBRARY_PATH").map(|path| ("LD_LIBRARY_PATH", path)));
    parse_with(command, WAIT_MAX, options, bytes).await
}

async fn parse_with(
    command: Command,
    wait_max: Duration,
    options: &ImportOptions,
    bytes: &[u8],
) -> Result<Parsed, Problem> {
    let finished = tokio::time::timeout(wait_max, call_child(command, options, bytes)).await;
    let finished =
        finished.map_err(|_| Problem::unavailable("this node is too busy to read the file: try again later"))?;
    let (status, printed) = finished.map_err(|error| {
        tracing::error!(%error, "failed to run the document parser");
        Problem::unavailable("this node cannot start the process that reads files: see its log")
    })?;
    let signal = status.signal().and_then(Signal::from_named_raw);
    if matches!(signal, Some(Signal::ABORT | Signal::KILL | Signal::XCPU)) {
        let (mib, seconds) = (MEMORY_BYTES_MAX >> 20, CPU_TIME_MAX.as_secs());
        return Err(Problem::refused(format!(
            "reading the file takes more than {mib} MiB of memory or {seconds} seconds; split it or remove what you do not need"
        )));
    }
    let output = node_base::util::background::run(move || serde_json::from_slice::<Output>(&printed).ok()).await;
    let output = output.flatten().ok_or_else(|| {
        tracing::error!(%status, "the document parser failed");
        match status.code() {
            Some(EXIT_PANIC) => Problem::refused("the file could not be read, and may be damaged; save it again"),
            _ => Problem::unavailable("reading the file was interrupted: try again"),
        }
    });
    output?.map_err(Problem::refused)
}

async fn call_child(mut command: Command, options: &ImportOptions, bytes: &[u8]) -> io::Result<(ExitStatus, Vec<u8>)> {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let (mut input, output) = child.stdin.take().zip(child.stdout.take()).expect("both are piped");
    input.write_all(format!("{}\n", serde_json::to_string(options)?).as_bytes()).await?;
    input.write_all(bytes).await?;
    drop(input);
    let mut printed = Vec::new();
    output.take(OUTPUT_BYTES_MAX).read_to_end(&mut printed).await?;
    Ok((child.wait().await?, printed))
}

/// Reads a line with the options in JSON and then the file from standard input, and prints the result.
/// # Errors
/// The limits cannot be set, or the node has closed the pipes.
pub fn run_child() -> io::Result<()> {
    restrict_this_process()?;
    let (mut input, mut options, mut bytes) = (io::stdin().lock(), String::new(), Vec::new());
    input.read_line(&mut options)?;
    input.read_to_end(&mut bytes)?;
    #[expect(clippy::disallowed_methods, reason = "this is the child process")]
    let imported = knowledge::parse(&serde_json::from_str(&options)?, &bytes);
    let output: Output = imported.map_err(|error| error.to_string());
    let mut stdout = io::stdout().lock();
    stdout.write_all(&serde_json::to_vec(&output)?)?;
    stdout.flush()
}

fn restrict_this_process() -> io::Result<()> {
    rustix::process::nice(storage::BACKGROUND_NICE)?;
    // If the machine runs out of memory, the kernel should end this process and not the node. Errors are ignored,
    // because some sandboxes forbid this write.
    let _ = std::fs::write("/proc/self/oom_score_adj", "1000");
    close_inherited_files()?;
    // An abort at the memory limit must not write a core dump.
    rustix::process::set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    for (resource, limit) in [
        (Resource::Data, MEMORY_BYTES_MAX),
        (Resource::Cpu, CPU_TIME_MAX.as_secs()),
        (Resource::Nofile, 0),
        (Resource::Nproc, 0),
    ] {
        let limit = Some(rustix::process::getrlimit(resource).maximum.map_or(limit, |inherited| inherited.min(limit)));
        rustix::process::setrlimit(resource, Rlimit { current: limit, maximum: limit })?;
    }
    Ok(())
}

/// The program that started the node may have passed it open files, such as one with a master key.
fn close_inherited_files() -> io::Result<()> {
    let paths: Vec<PathBuf> = std::fs::read_dir("/proc/self/fd")?.flatten().map(|entry| entry.path()).collect();
    // The descriptor of the listing itself is closed by now.
    let open = paths.iter().filter(|path| path.is_symlink());
    for descriptor in open.filter_map(|path| path.file_name()?.to_str()?.parse().ok()).filter(|number| *number > 2) {
        // SAFETY: the descriptor is open, and nothing owns it, because this process holds no file of its own.
        #[expect(unsafe_code, reason = "no safe function closes a descriptor by its number")]
        drop(unsafe { OwnedFd::from_raw_fd(descriptor) });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::UnixStream;

    /// Runs a script as the parser, and checks that its process has ended.
    async fn refusal_of(script: &str, wait_max: Duration) -> Problem {
        let (mut ours, theirs) = UnixStream::pair().unwrap();
        ours.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
        let mut command = Command::new("/bin/sh");
        command.args(["-c", script]).stderr(OwnedFd::from(theirs));
        let problem = parse_with(command, wait_max, &ImportOptions::default(), b"").await.unwrap_err();
        ours.read_to_end(&mut Vec::new()).expect("the child's end closes its standard error");
        problem
    }

    #[tokio::test]
    async fn file_is_refused_when_the_child_reaches_its_cpu_limit() {
        let problem = refusal_of("read options; ulimit -t 1; while :; do :; done", WAIT_MAX).await;
        assert!(problem.status == 422 && problem.detail.contains("seconds; split it"), "{problem}");
    }

    #[tokio::test]
    async fn child_that_does_not_finish_in_time_is_killed() {
        let problem = refusal_of("exec sleep 60", Duration::from_millis(100)).await;
        assert!(problem.status == 503 && problem.detail.contains("too busy"), "{problem}");
    }
}
