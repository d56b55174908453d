//! Runs system programs. Invariant: the error of a failed call includes the command and the reason.

use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

use anyhow::Context;

/// Debian's directories of system programs, which an ordinary user's PATH lacks.
const SYSTEM_DIRS: [&str; 4] = ["/usr/sbin", "/sbin", "/usr/bin", "/bin"];

/// A program and the Debian package that contains it.
pub type RequiredTool = (&'static str, &'static str);

/// Prints that a test was skipped, and why.
pub fn skipped(reason: &str) {
    println!("SKIPPED: {reason}");
}

/// Checks that this process is root and that these programs exist.
/// # Errors
/// Something is missing. The error explains how to get it.
pub fn require(needs: &[RequiredTool]) -> Result<(), String> {
    if !is_root() {
        return Err("this needs root: run the tests as root".to_owned());
    }
    let missing: Vec<String> = needs
        .iter()
        .filter(|(program, _)| find(program).is_none())
        .map(|(program, package)| format!("`{program}` is missing: apt-get install {package}"))
        .collect();
    if missing.is_empty() { Ok(()) } else { Err(missing.join("; ")) }
}

/// Finds a program's path.
pub fn find(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let named = std::env::split_paths(&path).chain(SYSTEM_DIRS.map(PathBuf::from));
    named.map(|dir| dir.join(program)).find(|file| file.is_file())
}

/// Runs a program and returns what it printed.
/// # Errors
/// The program cannot be started, or its exit status is not 0. The error includes its error output.
pub fn run(program: &str, args: &[&str]) -> anyhow::Result<String> {
    run_with(program, args, "")
}

/// Like `run`, with text for the program's standard input.
/// # Errors
/// Same as `run`.
pub fn run_with(program: &str, args: &[&str], input: &str) -> anyhow::Result<String> {
    let command_line = || format!("`{program} {}`", args.join(" "));
    let out = output(program, args, input).with_context(command_line)?;
    let stderr = String::from_utf8_lossy(&out.stderr);
    anyhow::ensure!(out.status.success(), "{}: {}: {}", command_line(), out.status, stderr.trim());
    Ok(String::from_utf8_lossy(&out.stdout).into_owned())
}

fn output(program: &str, args: &[&str], input: &str) -> anyhow::Result<Output> {
    let program = find(program).with_context(|| format!("`{program}` is not installed"))?;
    let mut command = Command::new(program);
    command.args(args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn()?;
    if let Some(mut stdin) = child.stdin.take() {
        // A program that has already failed does not read its input, so only its exit status counts.
        let _ = stdin.write_all(input.as_bytes());
    }
    Ok(child.wait_with_output()?)
}

/// Sends SIGKILL to a process by its id.
pub fn kill(pid: u32) {
    // Uses the shell's built-in `kill`, because the system call needs `unsafe`. An error means that the process has
    // exited.
    let _ = run("sh", &["-c", r#"kill -KILL "$0""#, &pid.to_string()]);
}

fn is_root() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let uids = status.lines().find_map(|line| line.strip_prefix("Uid:")).unwrap_or_default();
    // The fields are the real, effective, saved and file system user IDs. The effective ID determines permissions.
    uids.split_whitespace().nth(1) == Some("0")
}
