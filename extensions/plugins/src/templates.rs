//! The files of a new plug-in project. The SDKs are not published, so each project contains a copy in `sdk/`.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Language {
    Rust,
    AssemblyScript,
}

/// The package name in the templates.
const PLACEHOLDER: &str = "everdesk-plugin-template";

const RUST: &[(&str, &str)] = &[
    (".cargo/config.toml", include_str!("../sdk/rust/template/.cargo/config.toml")),
    (".gitignore", "/target\n/plugin.wasm\n"),
    ("README.md", include_str!("../sdk/rust/template/README.md")),
    ("Cargo.toml", include_str!("../sdk/rust/template/Cargo.toml")),
    ("event.json", include_str!("../sdk/event.json")),
    ("src/lib.rs", include_str!("../sdk/rust/template/src/lib.rs")),
    ("sdk/Cargo.toml", include_str!("../sdk/rust/template/sdk/Cargo.toml")),
    ("sdk/lib.rs", include_str!("../sdk/rust/src/lib.rs")),
    ("sdk/input.rs", include_str!("../sdk/rust/src/input.rs")),
    ("sdk/output.rs", include_str!("../sdk/rust/src/output.rs")),
];

const ASSEMBLY_SCRIPT: &[(&str, &str)] = &[
    (".gitignore", "/node_modules\n/plugin.wasm\n"),
    ("README.md", include_str!("../sdk/assemblyscript/template/README.md")),
    ("package.json", include_str!("../sdk/assemblyscript/template/package.json")),
    ("tsconfig.json", include_str!("../sdk/assemblyscript/template/tsconfig.json")),
    ("event.json", include_str!("../sdk/event.json")),
    ("src/plugin.ts", include_str!("../sdk/assemblyscript/template/src/plugin.ts")),
    ("sdk/exports.ts", include_str!("../sdk/assemblyscript/src/exports.ts")),
    ("sdk/index.ts", include_str!("../sdk/assemblyscript/src/index.ts")),
    ("sdk/input.ts", include_str!("../sdk/assemblyscript/src/input.ts")),
    ("sdk/json.ts", include_str!("../sdk/assemblyscript/src/json.ts")),
    ("sdk/output.ts", include_str!("../sdk/assemblyscript/src/output.ts")),
];

/// Returns each file's relative path and content. Any `name` gives a valid package name.
pub fn files(language: Language, name: &str) -> Vec<(&'static str, String)> {
    let slug = name.replace(|c: char| !c.is_ascii_alphanumeric(), "-").to_ascii_lowercase();
    let package = format!("everdesk-plugin-{slug}");
    let template = match language {
        Language::Rust => RUST,
        Language::AssemblyScript => ASSEMBLY_SCRIPT,
    };
    template.iter().map(|&(path, content)| (path, content.replace(PLACEHOLDER, &package))).collect()
}
