//! Captures CPU and heap profiles of the node that receives the request.
//! Invariant: only one profile is captured at a time, for a limited duration. Otherwise no profiler runs.

use super::Shared;
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::{self, Data, Query};
use node_base::http::problem::Problem;
use node_services::http::route::Route;
use pprof::ProfilerGuard;
use pprof_util::{StackProfile, WeightedStack};
use proto::log::command::Role;
use serde::Deserialize;
use std::fmt::Write;
use std::time::Duration;
use utoipa::{IntoParams, ToSchema};

/// Samples per second of the CPU profile. A prime rate avoids sampling in lockstep with periodic tasks.
const SAMPLE_RATE_HZ: i32 = 97;
const SECONDS_MAX: u64 = 60;
const SECONDS_DEFAULT: u64 = 10;
/// Content types of the two formats.
pub const TYPES: &[&str] = &["application/octet-stream", "text/plain"];

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/profiles/cpu", Role::Operator, "profiles cpu", "Capture a CPU profile of this node", cpu)
            .sends(TYPES),
        Route::get(
            "/admin/v1/profiles/heap",
            Role::Operator,
            "profiles heap",
            "Capture a heap profile of this node",
            heap,
        )
        .sends(&["application/octet-stream"])
        .also(&[501]),
    ]
}

/// Format of a profile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = Form)]
pub enum ProfileFormat {
    /// Gzipped protobuf for `go tool pprof EVERDESK FILE`, which reads function names from the binary.
    Pprof,
    /// One stack per line with function names, for flame graphs.
    Folded,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct CpuQuery {
    #[param(minimum = 1, maximum = 60, nullable = false)]
    seconds: Option<u64>,
    #[param(inline, nullable = false)]
    format: Option<ProfileFormat>,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct HeapQuery {
    #[param(minimum = 1, maximum = 60, nullable = false)]
    seconds: Option<u64>,
}

fn seconds(requested: Option<u64>) -> Result<Duration, Problem> {
    match requested.unwrap_or(SECONDS_DEFAULT) {
        seconds @ 1..=SECONDS_MAX => Ok(Duration::from_secs(seconds)),
        _ => Err(Problem::bad_request("seconds must be 1 to 60")),
    }
}

fn busy() -> Problem {
    Problem::unavailable("another profile is already being captured: wait for it to finish")
}

/// Shows where the program spends its time.
async fn cpu(shared: Data<Shared>, query: Query<CpuQuery>) -> Result<HttpResponse, Problem> {
    let seconds = seconds(query.seconds)?;
    let _lock = shared.profiling.try_lock().map_err(|_| busy())?;
    // These libraries may hold their own locks when the signal arrives, so their frames are skipped.
    let guard = pprof::ProfilerGuardBuilder::default()
        .frequency(SAMPLE_RATE_HZ)
        .blocklist(&["libc", "libgcc", "pthread", "vdso"])
        .build()
        .map_err(capture_error)?;
    tokio::time::sleep(seconds).await;
    let is_folded = query.format == Some(ProfileFormat::Folded);
    // Looking up the function names takes seconds.
    let encoded = web::block(move || if is_folded { folded(&guard).map(String::into_bytes) } else { pprof_of(&guard) });
    let bytes = encoded.await.map_err(|_| Problem::fault("cannot capture the profile"))?.map_err(capture_error)?;
    let kind = if is_folded { "text/plain; charset=utf-8" } else { "application/octet-stream" };
    Ok(HttpResponse::Ok().content_type(kind).body(bytes))
}

fn capture_error(error: pprof::Error) -> Problem {
    Problem::fault(format!("cannot capture the profile: {error}"))
}

/// Writes raw addresses. The pprof tool resolves the function names from the binary.
fn pprof_of(guard: &ProfilerGuard<'_>) -> pprof::Result<Vec<u8>> {
    let mut profile = StackProfile::default();
    for mapping in mappings::MAPPINGS.as_deref().unwrap_or_default() {
        profile.push_mapping(mapping.clone());
    }
    for (frames, count) in guard.report().build_unresolved()?.data {
        let addrs = frames.frames.iter().map(|frame| frame.ip() as usize).collect();
        profile.push_stack(WeightedStack { addrs, weight: count as f64 }, None);
    }
    Ok(profile.to_pprof(("samples", "count"), ("cpu", "nanoseconds"), None))
}

fn folded(guard: &ProfilerGuard<'_>) -> pprof::Result<String> {
    let report = guard.report().build()?;
    let mut text = String::new();
    for (frames, count) in &report.data {
        // The thread comes first, then the calls from the outermost to the innermost.
        text.push_str(&frames.thread_name);
        for symbol in frames.frames.iter().rev().flat_map(|inlined| inlined.iter().rev()) {
            let _ = write!(text, ";{}", symbol.name());
        }
        let _ = writeln!(text, " {count}");
    }
    Ok(text)
}

/// Shows what was allocated during the profile and is still held at its end.
async fn heap(shared: Data<Shared>, query: Query<HeapQuery>) -> Result<HttpResponse, Problem> {
    let seconds = seconds(query.seconds)?;
    let _lock = shared.profiling.try_lock().map_err(|_| busy())?;
    let missing = || Problem::new(StatusCode::NOT_IMPLEMENTED, "this build does not support heap profiles");
    let control = jemalloc_pprof::PROF_CTL.as_ref().ok_or_else(missing)?;
    let failed = |_| Problem::fault("cannot capture the heap profile");
    let active = Active(control.clone());
    control.lock().await.activate().map_err(failed)?;
    tokio::time::sleep(seconds).await;
    let dumped = control.lock().await.dump_pprof();
    drop(active);
    let bytes = dumped.map_err(|error| Problem::fault(format!("cannot capture the profile: {error}")))?;
    Ok(HttpResponse::Ok().content_type("application/octet-stream").body(bytes))
}

/// Stops heap profiling on drop, even if the client disconnects.
struct Active(std::sync::Arc<tokio::sync::Mutex<jemalloc_pprof::JemallocProfCtl>>);

impl Drop for Active {
    fn drop(&mut self) {
        // Nobody else holds this lock, because profiles are taken one at a time.
        if let Ok(mut control) = self.0.try_lock()
            && let Err(error) = control.deactivate()
        {
            tracing::warn!(%error, "heap profiling could not be stopped");
        }
    }
}
