//! Ends a run early on Ctrl-C or SIGTERM. Invariant: the first signal lets the run clean up.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::signal::unix::{SignalKind, signal};

/// A flag that is set when the run is interrupted.
#[derive(Debug, Clone, Default)]
pub struct Stop(Arc<AtomicBool>);

impl Stop {
    pub fn is_requested(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// # Errors
    /// The run is interrupted.
    pub fn check(&self) -> anyhow::Result<()> {
        anyhow::ensure!(!self.is_requested(), "interrupted");
        Ok(())
    }

    /// Watches for SIGINT and SIGTERM until dropped.
    pub async fn watch(self) -> std::io::Result<()> {
        let (mut int, mut term) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
        tokio::select! {
            _ = int.recv() => {}
            _ = term.recv() => {}
        }
        eprintln!("interrupted: cleaning up");
        self.0.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Returns once the run is interrupted.
    pub async fn requested(&self) {
        while !self.is_requested() {
            crate::wait::pause(std::time::Duration::from_millis(50)).await;
        }
    }
}
