//! Responds on the listeners while a node migrates older data, which can wait for other nodes for a long time.
//! Invariant: it runs no route of the node. The liveness check passes, and everything else gets 503 with the reason.

use actix_web::dev::ServerHandle;
use actix_web::{App as HttpApp, HttpServer, ResponseError, web};
use node_base::http::problem::Problem;
use std::net::TcpListener;
use std::thread::JoinHandle;

const DETAIL: &str = "this node is migrating data of an earlier release, which needs a majority of the nodes to run this build: its log names the missing ones";

/// A running server. Dropping it stops the server, and the listeners stay open.
pub(super) struct MigrationNotice(Option<(ServerHandle, JoinHandle<()>)>);

impl MigrationNotice {
    /// # Errors
    /// A listener cannot be shared.
    pub(super) fn start(listeners: [&TcpListener; 2]) -> std::io::Result<MigrationNotice> {
        let routes = || {
            let unavailable = || async { Problem::unavailable(DETAIL).error_response() };
            let live = web::get().to(node_services::health::live);
            HttpApp::new().route("/health/live", live).default_service(web::to(unavailable))
        };
        let mut server = HttpServer::new(routes).workers(1).disable_signals();
        for listener in listeners {
            server = server.listen(listener.try_clone()?)?;
        }
        let server = server.run();
        let handle = server.handle();
        let thread = std::thread::Builder::new().name("migration".into()).spawn(move || {
            if let Err(error) = actix_web::rt::System::new().block_on(server) {
                tracing::warn!(%error, "cannot respond to requests during the migration");
            }
        })?;
        Ok(MigrationNotice(Some((handle, thread))))
    }
}

impl Drop for MigrationNotice {
    fn drop(&mut self) {
        if let Some((handle, thread)) = self.0.take() {
            // The call sends the command. Joining the thread waits for it, and a panic there is already logged.
            drop(handle.stop(false));
            let _ = thread.join();
        }
    }
}
