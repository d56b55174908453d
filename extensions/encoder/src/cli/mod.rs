//! The command that installs an encoder: it downloads, converts, tests and then activates a model.

pub(crate) mod hub;

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use indicatif::HumanBytes;

use crate::convert::{self, Precision};
use crate::folder::Installation;
use crate::progress::Progress;
use crate::{Encoder, Error};
use hub::Hub;

pub const DEFAULT_MODEL: &str = "sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2";
/// The encoder's folder inside a node's data directory.
pub const FOLDER: &str = "encoder";

/// Install a BERT encoder, which lets bots match questions by meaning. Run this on every node; no restart is needed.
///
/// Downloads use HF_TOKEN for private models, HTTPS_PROXY and NO_PROXY, and the system's certificates.
#[derive(Debug, Clone, clap::Args)]
pub struct InstallArgs {
    /// A model's name on huggingface.co, or a folder with model.safetensors, an ONNX export or a converted encoder.
    #[arg(default_value = DEFAULT_MODEL)]
    pub model: String,
    /// The node's data directory. The encoder is installed in its `encoder` folder.
    #[arg(long, env = "EVERDESK_DATA_DIR", value_name = "DIR", default_value = "./data")]
    pub data_dir: PathBuf,
    /// Write the converted encoder to this folder instead of the data directory, for example to copy it to offline nodes.
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// The address of the model hub or of a mirror.
    #[arg(long, env = "HF_ENDPOINT", hide_env_values = true, value_name = "URL", default_value = hub::DEFAULT_ENDPOINT)]
    pub hub: String,
    /// Keep the weights as floats. The encoder is then four times as large and slower.
    #[arg(long)]
    pub no_quantize: bool,
    /// The proxy for downloads.
    #[arg(skip)]
    pub proxy: Option<ureq::Proxy>,
}

impl InstallArgs {
    /// The arguments that install the model in the folder `source` into a node's data directory.
    pub fn from_folder(source: &Path, data_dir: &Path) -> InstallArgs {
        let (model, hub) = (source.display().to_string(), hub::DEFAULT_ENDPOINT.to_owned());
        InstallArgs { model, data_dir: data_dir.to_owned(), out: None, hub, no_quantize: false, proxy: None }
    }
}

/// Installs an encoder. Blocks until it is complete.
/// # Errors
/// The model cannot be downloaded, converted or run. The previous encoder then stays installed.
pub fn install(args: InstallArgs) -> anyhow::Result<()> {
    let (progress, source) = (Progress::on_stderr(), Path::new(&args.model));
    let precision = if args.no_quantize { Precision::Original } else { Precision::Int8 };
    if source.is_file() {
        anyhow::bail!("{} is a file: specify the folder that contains the model and its tokenizer", args.model);
    }
    let repository = if source.is_dir() { None } else { Some(hub::repository(&args.model)?) };
    let dir = match args.out {
        Some(dir) => dir,
        None => {
            // A node creates its data directory with this mode too, because it stores keys there.
            let created = DirBuilder::new().recursive(true).mode(0o700).create(&args.data_dir);
            created.map_err(Error::io("create", &args.data_dir))?;
            args.data_dir.join(FOLDER)
        }
    };
    let installation = Installation::begin(&dir)?;
    let package = match repository {
        Some(name) => {
            let token = std::env::var("HF_TOKEN").ok();
            let hub = Hub::new(&args.hub, args.proxy, name, token.as_deref(), installation.staging(), progress)?;
            convert::convert(&hub, name, precision, progress)?
        }
        None => convert::from_folder(source, precision, progress)?,
    };
    progress.step("Testing the encoder", None);
    let dimensions = Encoder::from_package(package.clone())?.dimensions();
    installation.commit(&package)?;
    let size = HumanBytes((package.model.len() + package.tokenizer.len()) as u64);
    println!(
        "installed {} in {} ({dimensions} dimensions, {size}, hash {})",
        package.name,
        dir.display(),
        package.hash
    );
    Ok(())
}
