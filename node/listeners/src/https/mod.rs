//! Serves clients over HTTPS: TLS 1.2 and 1.3, HTTP/1.1 and HTTP/2, with the same routes as the plain listener.
//! Invariant: a new certificate applies to new connections only, so replacing it closes no connection.

mod settings;

// Certificate sources and status.
mod acme;
mod certificate;
mod family;
mod files;
mod served;
mod status;

// Connection handling.
pub mod http2;
mod proxy_protocol;
mod redirect;
mod server;

pub use settings::HttpsSettings;
pub use status::{HttpsStatus, status};

use crate::clients::Listener;
use acme::Acme;
use actix_server::ServerBuilder;
use family::Family;
use files::Files;
use node_base::http::scheme::set_origin;
use node_base::supervisor::supervise;
use node_services::http::listener::bind;
use rustls::server::ClientHello;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::atomic::{AtomicBool, Ordering};

const HTTP_PORT: u16 = 80;
const HTTPS_PORT: u16 = 443;

/// Holds the bound ports and the certificate sources until the HTTPS server starts.
pub struct Https {
    listener: TcpListener,
    redirect: Option<TcpListener>,
    files: Vec<Files>,
    acme: Option<Acme>,
    proxy_protocol: bool,
}

static USES_ACME: AtomicBool = AtomicBool::new(false);
static SM_ONLY: AtomicBool = AtomicBool::new(false);

/// The TLS settings for a new connection. `None` until the node has a certificate.
pub fn tls_config(hello: &ClientHello<'_>) -> Option<std::sync::Arc<rustls::ServerConfig>> {
    // With --sm-only, a client without the SM ciphers gets an alert from the SM configuration.
    let sm = served::current(Family::Sm).filter(|_| SM_ONLY.load(Ordering::Relaxed) || sm_tls::is_offered(hello));
    sm.or_else(|| served::current(Family::Standard)).map(|served| served.config.clone())
}

impl Https {
    /// Loads the certificate and opens the ports. Returns `None` if HTTPS is off.
    /// # Errors
    /// The certificate or a port cannot be used.
    pub fn open(settings: &HttpsSettings) -> anyhow::Result<Option<Https>> {
        let Some(address) = settings.address() else { return Ok(None) };
        let listener = bind(address)?;
        let redirect = match settings.redirect_listen {
            Some(address) => Some(bind(address)?),
            // Another program may have port 80, and HTTPS works without it.
            None if address.port() == HTTPS_PORT => bind(SocketAddr::new(address.ip(), HTTP_PORT))
                .inspect_err(|error| tracing::warn!("HTTP is not redirected to HTTPS: {error:#}"))
                .ok(),
            None => None,
        };
        let files = settings.files();
        for files in &files {
            served::replace(files.load().map_err(anyhow::Error::msg)?);
        }
        let acme = (!settings.domain.is_empty()).then(|| Acme::new(settings, redirect.is_some())).transpose()?;
        USES_ACME.store(acme.is_some(), Ordering::Relaxed);
        SM_ONLY.store(settings.is_sm_only(), Ordering::Relaxed);
        let standard = served::current(Family::Standard);
        let names = standard.as_ref().map_or(&settings.domain, |certificate| &certificate.names);
        // Links are opened in browsers, which cannot connect with --sm-only.
        if let Some(domain) = names.iter().find(|name| !name.contains('*'))
            && !settings.sm_only
        {
            let port = listener.local_addr()?.port();
            set_origin(format!("https://{domain}{}", port_suffix(port)));
        }
        Ok(Some(Https { listener, redirect, files, acme, proxy_protocol: settings.proxy_protocol }))
    }

    /// Adds the listeners to the server, and starts watching the certificate's source. Call it inside the actix system.
    pub(crate) fn start(self, mut builder: ServerBuilder, routes: Listener) -> io::Result<ServerBuilder> {
        for files in self.files {
            actix_web::rt::spawn(supervise("https-files", files, Files::watch));
        }
        if let Some(acme) = self.acme {
            acme.start(&routes.app);
        }
        actix_web::rt::spawn(supervise("https-status", (), |()| status::watch()));
        let address = self.listener.local_addr()?;
        println!("HTTPS on {address}");
        if let Some(listener) = self.redirect {
            println!("redirect to HTTPS from {}", listener.local_addr()?);
            builder = redirect::listen(builder, listener, address.port(), routes.app.clone())?;
        }
        server::listen(builder, self.listener, routes, self.proxy_protocol)
    }
}

/// Returns the port suffix of a URL for this HTTPS port.
fn port_suffix(port: u16) -> String {
    if port == HTTPS_PORT { String::new() } else { format!(":{port}") }
}
