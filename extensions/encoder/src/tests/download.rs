//! Downloads from a mock hub on the loopback address.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::Mutex;

use super::{assert_fails, edit_json, file_names, tiny_model};
use crate::cli::hub::{Hub, repository};
use crate::cli::{FOLDER, InstallArgs, install};
use crate::convert::Source;
use crate::progress::Progress;
use crate::{Encoder, installed_hash};

#[derive(Default)]
struct Request {
    host: String,
    path: String,
    offset: usize,
    authorization: Option<String>,
}

/// Serves `respond` while `client` runs with the hub's URL, and returns the client's result with the requests.
fn with_hub<T>(respond: impl Fn(&Request) -> Vec<u8> + Sync, client: impl FnOnce(&str) -> T) -> (T, Vec<Request>) {
    /// Stops the server with an empty request, even if the client panics.
    struct Stop<'a>(&'a TcpListener);
    impl Drop for Stop<'_> {
        fn drop(&mut self) {
            TcpStream::connect(self.0.local_addr().unwrap()).unwrap();
        }
    }
    let (listener, requests) = (TcpListener::bind("127.0.0.1:0").unwrap(), Mutex::new(Vec::new()));
    let result = std::thread::scope(|scope| {
        scope.spawn(|| {
            for mut stream in listener.incoming().flatten() {
                let Some(request) = read_request(&stream) else { return };
                // The client may hang up early.
                let _ = stream.write_all(&respond(&request));
                requests.lock().unwrap().push(request);
            }
        });
        let _stop = Stop(&listener);
        client(&format!("http://{}/", listener.local_addr().unwrap()))
    });
    (result, requests.into_inner().unwrap())
}

fn read_request(stream: &TcpStream) -> Option<Request> {
    let mut lines = BufReader::new(stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let mut request = Request { path: lines.next()?.split(' ').nth(1)?.to_owned(), ..Request::default() };
    for line in lines {
        match line.split_once(": ")? {
            ("host", value) => request.host = value.to_owned(),
            ("authorization", value) => request.authorization = Some(value.to_owned()),
            ("range", value) => {
                request.offset = value.trim_start_matches("bytes=").trim_end_matches('-').parse().ok()?
            }
            _ => {}
        }
    }
    Some(request)
}

fn response(status: u16, headers: &str, body: &[u8]) -> Vec<u8> {
    [format!("HTTP/1.1 {status} Status\r\nconnection: close\r\n{headers}\r\n").as_bytes(), body].concat()
}

fn serve(dir: &Path, request: &Request) -> Vec<u8> {
    let file =
        request.path.strip_prefix("/acme/tiny/resolve/main/").and_then(|file| std::fs::read(dir.join(file)).ok());
    let Some(bytes) = file else { return response(404, "", b"") };
    let (len, offset) = (bytes.len(), request.offset);
    let headers = format!("content-length: {}\r\ncontent-range: bytes {offset}-{}/{len}\r\n", len - offset, len - 1);
    response(if offset == 0 { 200 } else { 206 }, &headers, &bytes[offset..])
}

fn install_from(hub: &str, data_dir: &Path) -> anyhow::Result<()> {
    install(InstallArgs { hub: hub.to_owned(), ..InstallArgs::from_folder(Path::new("acme/tiny"), data_dir) })
}

#[test]
fn downloaded_model_equals_the_same_model_from_a_folder() {
    let (model, data) = (tiny_model(1), tempfile::tempdir().unwrap());
    with_hub(|request| serve(model.path(), request), |hub| install_from(hub, data.path())).0.unwrap();
    let encoder = Encoder::load(&data.path().join(FOLDER)).unwrap();
    assert_eq!((encoder.name(), encoder.hash()), ("acme/tiny", Encoder::open(model.path()).unwrap().hash()));
    assert_eq!(file_names(&data.path().join(FOLDER)).len(), 3, "the downloads are deleted");
}

#[test]
fn interrupted_download_resumes_where_it_stopped() {
    let (model, data) = (tiny_model(1), tempfile::tempdir().unwrap());
    let truncate = |request: &Request| serve(model.path(), request).into_iter().take(500_000).collect();
    let (result, requests) = with_hub(truncate, |hub| install_from(hub, data.path()));
    result.unwrap();
    assert_eq!(requests.iter().filter(|request| request.offset > 0).count(), 5);
    assert_eq!(installed_hash(&data.path().join(FOLDER)).unwrap(), Encoder::open(model.path()).unwrap().hash());
}

#[test]
fn download_starts_over_if_the_server_ignores_ranges() {
    let (model, data) = (tiny_model(1), tempfile::tempdir().unwrap());
    let truncate_first = |request: &Request| {
        let whole = serve(model.path(), &Request { path: request.path.clone(), ..Request::default() });
        whole.into_iter().take(if request.offset == 0 { 500_000 } else { usize::MAX }).collect()
    };
    with_hub(truncate_first, |hub| install_from(hub, data.path())).0.unwrap();
    assert_eq!(installed_hash(&data.path().join(FOLDER)).unwrap(), Encoder::open(model.path()).unwrap().hash());
}

#[test]
fn unsupported_architecture_fails_before_downloading_weights() {
    let (model, data) = (tiny_model(1), tempfile::tempdir().unwrap());
    edit_json(&model.path().join("config.json"), |config| config["model_type"] = "llama".into());
    let (result, requests) = with_hub(|request| serve(model.path(), request), |hub| install_from(hub, data.path()));
    assert_fails(result, "the architecture \"llama\" is not supported");
    assert!(!requests.iter().any(|request| request.path.ends_with(".safetensors")));
}

#[test]
fn hub_failures_are_explained_and_leave_no_files() {
    let data = tempfile::tempdir().unwrap();
    for (answer, expected) in [
        (response(404, "", b""), "check the name"),
        (response(401, "", b""), "set HF_TOKEN"),
        (response(503, "", b""), "HTTP 503; check your connection, set HF_ENDPOINT to a mirror"),
        (response(200, "content-type: text/html\r\n", b"<h1>Sign in</h1>"), "returned a web page"),
        (response(200, "content-length: 100\r\n", b"{"), "cannot download config.json"),
        (response(200, "content-length: 99999999999\r\n", b""), "larger than the limit of 4 MiB"),
        (response(200, "", &vec![b' '; 5 << 20]), "larger than the limit of 4 MiB"),
        (response(302, "location: /again\r\n", b""), "too many redirects"),
    ] {
        assert_fails(with_hub(|_| answer.clone(), |hub| install_from(hub, data.path())).0, expected);
        assert_eq!(file_names(&data.path().join(FOLDER)), [""; 0]);
    }
    assert_fails(install_from("mirror.invalid", data.path()), "must be a URL");
}

#[test]
fn token_is_not_sent_to_the_host_of_a_redirect() {
    let dir = tempfile::tempdir().unwrap();
    let respond = |request: &Request| {
        if request.path == "/cdn" {
            return response(200, "", b"weights");
        }
        response(302, &format!("location: http://{}/cdn\r\n", request.host.replace("127.0.0.1", "localhost")), b"")
    };
    let (path, requests) = with_hub(respond, |url| {
        let hub = Hub::new(url, None, "acme/tiny", Some("secret\n"), dir.path().to_owned(), Progress::Hidden).unwrap();
        hub.fetch("onnx/model.onnx", 100).unwrap().unwrap()
    });
    assert_eq!(std::fs::read(path).unwrap(), b"weights");
    let sent: Vec<_> = requests.iter().map(|request| request.authorization.as_deref()).collect();
    assert_eq!(sent, [Some("Bearer secret"), None]);
}

#[test]
fn model_names_are_validated() {
    assert_eq!(repository("https://huggingface.co/acme/tiny-v1.5/").unwrap(), "acme/tiny-v1.5");
    assert_eq!(repository("bert-base-uncased").unwrap(), "bert-base-uncased");
    for name in ["", "./models/tiny", "/models", "acme/../tiny", "acme/tiny?x=1", "a/b/c", "acme/"] {
        assert_fails(repository(name), "neither a folder nor a model name");
    }
}
