#!/usr/bin/env python3
"""Checks the rules of CONTRIBUTING.md that rustfmt, clippy and cargo-deny do not cover.

    tidy.py                 all checks; exit status 1 when one fails
    tidy.py --only links    one check
    tidy.py --fix           lowers or drops the exceptions that are no longer needed, then checks

Needs only Python's standard library. Reads all files that git does not ignore, and writes nothing without --fix.
"""

import re
import subprocess
import sys
import tomllib
from pathlib import Path

sys.dont_write_bytecode = True
import node_layers

ROOT = Path(__file__).resolve().parent.parent
EXCEPTIONS = ROOT / "scripts" / "tidy-exceptions.txt"
COUNTS = ROOT / "scripts" / "tidy-counts.txt"

FILE_LINES_MAX = 700
FUNCTION_LINES_MAX = 100
# The body of a function that is only one match or one list, as rustfmt writes it. It does not count toward either limit.
FLAT_BODY = re.compile(r"\{\n( +)(?:match [^\n]*\{|(?:vec!)?\[)\n(?:\1 [^\n]*\n|\n)*\1[}\]]\n *\}")
# Several bindings in one statement: `let (a, b) = (x, y);`.
PACKED_LET = re.compile(r"\blet \([\w\s]+(?:,[\w\s]*)+\)(?::[^=;]*)?\s*=\s*\(")

# A crate may use only the crates listed for it. Nothing may depend on a crate that may use all others.
LADDER = ["proto", "chat", "storage", "cluster", "node"]
BESIDE = {
    "web": [],
    "manual": [],
    "aeads": [],
    "at-rest": ["aeads"],
    "end-to-end": ["proto", "aeads"],
    "sm-tls": ["aeads"],
    "client": ["proto", "end-to-end"],
    "storage": ["at-rest"],
    "cluster": ["at-rest", "sm-tls"],
    "encoder": [],
    "host": ["proto", "chat"],
    "channels": ["proto", "chat", "host", "knowledge"],
    "llm": [],
    "signin": [],
    "knowledge": [],
    "matcher": ["at-rest", "encoder", "knowledge"],
    "bots": ["proto", "knowledge", "matcher", "llm"],
    "plugins": ["proto", "host"],
    "grpc": [],
    "history": ["proto", "chat", "host"],
    "node": ["at-rest", "sm-tls", "web", "manual", "client", "host", "channels", "llm", "knowledge", "matcher", "encoder", "bots", "signin", "plugins", "grpc", "history"],
}
# Extensions reach the node and the network only through `host`.
NOT_IN_EXTENSIONS = ("actix", "reqwest", "rocksdb")
MAY_USE_ALL = ["bench", "chaos-tests", "harness", "in-process", "week"]

ADR_SECTIONS = ["Context", "Decision", "Consequences"]


def project_files():
    out = subprocess.run(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
        cwd=ROOT, check=True, capture_output=True,
    ).stdout.decode()
    return sorted(p for p in out.split("\0") if p and (ROOT / p).is_file())


def read(path):
    return (ROOT / path).read_text(encoding="utf-8")


# --- Rust source ------------------------------------------------------------------------------------------------------

TOKEN = re.compile(
    r"""//[^\n]*                                  # line comment
      | /\*                                       # block comment, nested: finished by hand
      | b?r(?P<hashes>\#*)"(?:.|\n)*?"(?P=hashes) # raw string
      | b?"(?:\\.|[^"\\])*"                       # string
      | b?'(?:\\(?:u\{[^}]*\}|.[0-9a-fA-F]{0,2})|[^'\\\n])'  # character; a lifetime has no closing quote
    """,
    re.VERBOSE | re.DOTALL,
)


def blank_out(code):
    """The code with comments and literals replaced by blanks, line breaks kept."""
    out, at = [], 0
    while True:
        found = TOKEN.search(code, at)
        if not found:
            return "".join(out) + code[at:]
        end = found.end()
        if found.group().startswith("/*"):
            depth = 1
            while depth and end < len(code):
                if code.startswith("/*", end):
                    depth, end = depth + 1, end + 2
                elif code.startswith("*/", end):
                    depth, end = depth - 1, end + 2
                else:
                    end += 1
        out.append(code[at:found.start()])
        out.append(re.sub(r"[^\n]", " ", code[found.start():end]))
        at = end


def functions(code):
    """(name, first line, number of lines, whether it is flat) of every function with a body."""
    code = blank_out(code)
    for found in re.finditer(r"\bfn\s+(?:r#)?(\w+)", code):
        at, depth = found.end(), 0
        while at < len(code):  # to the body, past parentheses, generics and array types
            ch = code[at]
            if ch in "([":
                depth += 1
            elif ch in ")]":
                depth -= 1
            elif depth == 0 and ch in "{;":
                break
            at += 1
        if at >= len(code) or code[at] == ";":
            continue
        braces, end = 0, at
        while end < len(code):
            braces += {"{": 1, "}": -1}.get(code[end], 0)
            if braces == 0:
                break
            end += 1
        first = code.count("\n", 0, found.start()) + 1
        yield found.group(1), first, code.count("\n", found.start(), end) + 1, bool(FLAT_BODY.fullmatch(code, at, end + 1))


def load_exceptions():
    entries = {}
    if EXCEPTIONS.exists():
        for number, line in enumerate(EXCEPTIONS.read_text().splitlines(), 1):
            if line.strip() and not line.startswith("#"):
                fields = line.split(None, 2)
                if len(fields) < 3 or not fields[1].isdigit():
                    raise SystemExit(f"scripts/tidy-exceptions.txt:{number}: want `WHERE LINES reason`")
                entries[fields[0]] = int(fields[1])
    return entries


def oversized():
    """Maps each file or function that is too long to (lines, limit)."""
    found = {}
    for path in project_files():
        if not path.endswith(".rs"):
            continue
        code = read(path)
        bodies = list(functions(code))
        lines = code.count("\n") - sum(count for _, _, count, is_flat in bodies if is_flat and count > FUNCTION_LINES_MAX)
        if lines > FILE_LINES_MAX:
            found[path] = (lines, FILE_LINES_MAX, path)
        for name, first, count, is_flat in bodies:
            if count > FUNCTION_LINES_MAX and not is_flat:
                where = f"{path}::{name}"
                if count > found.get(where, (0,))[0]:
                    found[where] = (count, FUNCTION_LINES_MAX, f"{path}:{first}: fn {name}")
    return found


def check_sizes():
    allowed, found = load_exceptions(), oversized()
    for where, (lines, limit, shown) in found.items():
        if where not in allowed:
            yield f"{shown}: {lines} lines, the limit is {limit}: split it into smaller parts"
        elif lines > allowed[where]:
            yield f"{shown}: {lines} lines, but its exception allows {allowed[where]}: exceptions must not grow"
        elif lines < allowed[where]:
            yield f"{shown}: {lines} lines, its exception still says {allowed[where]}: `make fix` lowers it"
    for where in allowed.keys() - found.keys():
        yield f"scripts/tidy-exceptions.txt: {where} no longer needs an exception: `make fix` removes it"


def fix_exceptions():
    if not EXCEPTIONS.exists():
        return
    found, kept = oversized(), []
    for line in EXCEPTIONS.read_text().splitlines():
        if line.strip() and not line.startswith("#"):
            where, limit, reason = line.split(None, 2)
            if where not in found:
                continue
            line = f"{where} {min(int(limit), found[where][0])} {reason}"
        kept.append(line)
    EXCEPTIONS.write_text("\n".join(kept) + "\n")


def check_headers():
    for path in project_files():
        if path.endswith(".rs"):
            first = next((line for line in read(path).splitlines() if line.strip()), "")
            if not first.startswith("//! "):
                yield f"{path}: must start with a `//!` comment that describes it"


# --- Cargo ------------------------------------------------------------------------------------------------------------


def check_dependencies():
    manifest = read("Cargo.toml")
    section = manifest.split("[workspace.dependencies]", 1)[1].split("\n[", 1)[0]
    start = manifest[: manifest.index("[workspace.dependencies]")].count("\n") + 1
    for offset, line in enumerate(section.splitlines()):
        is_entry = re.match(r"[\w-]+(\.[\w-]+)*\s*=", line)
        if is_entry and "path =" not in line and not re.search(r"[\]}\"]\s*#\s*\S{2}", line):
            yield f"Cargo.toml:{start + offset}: {line.split('=')[0].strip()} needs a comment that explains why it is used"

    members = tomllib.loads(manifest)["workspace"]["members"]
    own = {crate_name(member) for member in members}
    for member in members:
        crate = tomllib.loads(read(f"{member}/Cargo.toml"))
        for kind in ("dependencies", "dev-dependencies", "build-dependencies"):
            tables = [crate, *crate.get("target", {}).values()]
            for name, spec in (entry for table in tables for entry in table.get(kind, {}).items()):
                if not (isinstance(spec, dict) and spec.get("workspace")):
                    yield f"{member}/Cargo.toml: {name} has its own version: move it to [workspace.dependencies]"
                name = name.removeprefix("everdesk-")
                if name in own and name not in may_use(crate_name(member)):
                    yield f"{member}/Cargo.toml: uses {name}: a crate may depend only on crates in lower layers"
                if member.startswith("extensions/") and name.startswith(NOT_IN_EXTENSIONS):
                    yield f"{member}/Cargo.toml: uses {name}: an extension uses the Host trait instead"


def crate_name(member):
    return member.replace("/", "-") if member.startswith("node/") else Path(member).name


def may_use(member):
    parts = {f"node-{crate}" for crate in node_layers.CRATES}
    if member in MAY_USE_ALL:
        return set(LADDER) | set(BESIDE) | parts | {m for m in MAY_USE_ALL if m != member}
    if member in parts:
        return may_use("node") - parts | {f"node-{crate}" for crate in node_layers.crates_below(member[len("node-"):])}
    below = LADDER[: LADDER.index(member)] if member in LADDER else []
    return set(below) | set(BESIDE.get(member, [])) | (parts if member == "node" else set())


def node_sources():
    """Returns {src folder: {file path: code}} for the crates under node/."""
    folders = ["node/src/", *(f"node/{crate}/src/" for crate in node_layers.CRATES)]
    files = [path for path in project_files() if path.endswith(".rs")]
    return {at: {path[len(at):]: read(path) for path in files if path.startswith(at)} for at in folders}


def check_crate_sizes():
    for folder, sources in node_sources().items():
        lines = sum(code.count("\n") for code in sources.values())
        if lines > node_layers.CRATE_LINES_MAX:
            yield f"{folder}: {lines} lines, the limit is {node_layers.CRATE_LINES_MAX}: split the crate"


# Ways to reach another system. Commands run outside the node, so they are exempt.
CONNECTS = re.compile(r"Client::(builder|new)\(\)|reqwest::get|Stream::connect|connect_tokio1|UdpSocket|ureq::|Operator::new")


def check_isolation():
    for folder, sources in node_sources().items():
        for name, code in sources.items():
            is_exempt = name.startswith(("cli/", "testing/")) or name.endswith("tests.rs")
            code = code.split("#[cfg(test)]\nmod tests")[0]
            if not is_exempt and CONNECTS.search(code) and "isolation::check()" not in code:
                yield f"{folder}{name}: call isolation::check() before connecting, or a restored copy connects too"


READ_WITHOUT_READER = re.compile(r"ShardCall::(Attach|History|Attachment|Search|Feed|Queue|Emails)\b")


def check_readers():
    for folder, sources in node_sources().items():
        for name, code in sources.items():
            is_exempt = name.startswith("testing/") or name.endswith("tests.rs")
            if not is_exempt and (call := READ_WITHOUT_READER.search(code.split("#[cfg(test)]\nmod tests")[0])):
                yield f"{folder}{name}: {call[0]} sees every conversation: send a ConversationRead with read_shard"


def counts():
    """Maps the name of each count that must not grow to the locations that it counts."""
    cycles = [
        folder + module
        for folder, sources in node_sources().items()
        for module in node_layers.modules_in_cycles({path: blank_out(code) for path, code in sources.items()})
    ]
    sources = (path for path in project_files() if path.endswith((".rs", ".ts", ".tsx")))
    told = [path for path in sources for _ in re.finditer(r"(?<![a-z])told(?![a-z])|Told(?![a-z])", read(path))]
    packed = [path for path in project_files() if path.endswith(".rs") for _ in PACKED_LET.finditer(read(path))]
    return {"modules-in-cycles": cycles, "told": told, "packed-lets": packed}


def check_counts():
    limits = dict(re.findall(r"^([\w-]+) (\d+)$", COUNTS.read_text(), flags=re.M))
    for name, places in counts().items():
        if len(places) > int(limits[name]):
            where = " ".join(sorted(set(places))) if len(places) < 100 else "look for it in your change"
            yield f"{name}: {len(places)}, the limit in {COUNTS.name} is {limits[name]}: {where}"
        elif len(places) < int(limits[name]):
            yield f"{name}: {len(places)}, and {COUNTS.name} still says {limits[name]}: `make fix` lowers it"


def fix_counts():
    found = counts()
    lower = lambda line: f"{line[1]} {min(int(line[2]), len(found[line[1]]))}"
    COUNTS.write_text(re.sub(r"^([\w-]+) (\d+)$", lower, COUNTS.read_text(), flags=re.M))


# --- Documents --------------------------------------------------------------------------------------------------------


def without_code(text):
    text = re.sub(r"^(```|~~~).*?^\1", lambda m: "\n" * m.group().count("\n"), text, flags=re.M | re.S)
    return re.sub(r"`[^`\n]*`", "", text)


def anchors(path):
    """Returns the headings' anchors as on GitHub: lowercase, without punctuation, with hyphens for spaces."""
    seen, text = {}, re.sub(r"^(```|~~~).*?^\1", "", read(path), flags=re.M | re.S)
    for title in re.findall(r"^#{1,6}\s+(.+?)\s*#*$", text, flags=re.M):
        title = re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", title).replace("`", "")
        slug = re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")
        count = seen.get(slug, 0)
        seen[slug] = count + 1
        yield slug if count == 0 else f"{slug}-{count}"


def check_links():
    for path in project_files():
        if not path.endswith(".md"):
            continue
        for number, line in enumerate(without_code(read(path)).splitlines(), 1):
            for target in re.findall(r"\]\(\s*<?([^)\s>]+)>?[^)]*\)", line):
                if re.match(r"[a-z][a-z0-9+.-]*:", target) or target.startswith("//"):
                    continue
                file, _, anchor = target.partition("#")
                there = (ROOT / path).parent / file if file else ROOT / path
                if file.startswith("/") or not there.exists():
                    yield f"{path}:{number}: broken link to {target}"
                elif anchor and there.suffix == ".md" and anchor not in set(anchors(there.resolve().relative_to(ROOT))):
                    yield f"{path}:{number}: {file or path} has no heading for #{anchor}"


def check_paths():
    """Every source path in a document must be the full path or a path suffix of an existing file."""
    sources = (".rs", ".ts", ".tsx", ".mjs", ".py", ".sh")
    known = {path[at:] for path in project_files() for at in range(len(path)) if at == 0 or path[at - 1] == "/"}
    for path in (p for p in project_files() if p.endswith(".md")):
        for number, line in enumerate(read(path).splitlines(), 1):
            for name in re.findall(r"`([\w./-]+)`", line):
                if name.endswith(sources) and name.lstrip("./") not in known:
                    yield f"{path}:{number}: {name} does not exist"


def table_rows(text):
    for number, line in enumerate(text.splitlines(), 1):
        if line.startswith("|") and not re.match(r"\|[\s:|-]+\|$", line):
            yield number, [cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]]


def check_features():
    """Every feature must link to its documentation."""
    path = "docs/FEATURES.md"
    for number, cells in table_rows(read(path)):
        if len(cells) != 2:
            yield f"{path}:{number}: a row must have two cells: feature, page"
        elif cells[0] != "Feature" and "](" not in cells[1]:
            yield f"{path}:{number}: a feature must link to its documentation"


def check_adrs():
    numbers, index = {}, "docs/adr/README.md"
    for path in project_files():
        if not path.startswith("docs/adr/") or path == index:
            continue
        name = path.removeprefix("docs/adr/")
        found = re.fullmatch(r"(\d{4})-[a-z0-9]+(-[a-z0-9]+)*\.md", name)
        if not found:
            yield f"{path}: the name must match docs/adr/NNNN-title-in-lower-case.md"
            continue
        if found.group(1) in numbers:
            yield f"{path}: number {found.group(1)} is already used by {numbers[found.group(1)]}"
        numbers[found.group(1)] = name
        if f"]({name})" not in read(index):
            yield f"{path}: is not listed in {index}"
        text = read(path)
        for section in ADR_SECTIONS:
            if not re.search(rf"^## {section}\b", text, flags=re.M):
                yield f"{path}: has no section `## {section}`"
        if not re.search(r"^Status: \S", text, flags=re.M):
            yield f"{path}: has no line `Status: ...`"


# --- All text ---------------------------------------------------------------------------------------------------------

# Written in pieces, so that this file passes its own check.
PLACES = [r"/" + r"root/", r"/" + r"home/\w", r"/" + r"Users/\w", r"(?<![\w.$}])/" + r"work/\w"]


def check_places():
    pattern = re.compile("|".join(PLACES))
    for path in project_files():
        if path == "Cargo.lock" or path.endswith("package-lock.json"):
            continue
        try:
            text = read(path)
        except UnicodeDecodeError:
            continue
        for number, line in enumerate(text.splitlines(), 1):
            if pattern.search(line):
                yield f"{path}:{number}: contains a machine-specific path"
            if re.search(r"^(<{7}|>{7}) ", line):
                yield f"{path}:{number}: merge conflict marker"


def check_make_help():
    makefile = read("Makefile")
    helped = set(re.findall(r"^([a-z0-9-]+):.*## \S", makefile, flags=re.M))
    quiet = {"setup-build", "build-tests", "test-rust", "test-pages", "test-browser", "simulate"}  # internal steps of other targets
    for target in set(re.findall(r"^([a-z0-9-]+):(?!=)", makefile, flags=re.M)) - helped - quiet:
        yield f"Makefile: target {target} has no `## help`"
    for path in project_files():
        if path.endswith(".md") and not path.startswith("docs/adr/"):
            for target in re.findall(r"`make ([a-z0-9-]+)[^`]*`", read(path)):
                if target not in helped:
                    yield f"{path}: `make {target}` is not a Makefile target"


def check_versions():
    """Values that are duplicated in two files must match."""
    toolchain = tomllib.loads(read("rust-toolchain.toml"))["toolchain"]["channel"]
    for found in re.findall(r"(?:rust:|RUSTUP_TOOLCHAIN=)(\d[\d.]*)", read("docker/Dockerfile")):
        if found != toolchain:
            yield f"docker/Dockerfile: builds with Rust {found}, rust-toolchain.toml says {toolchain}"
    ours = tomllib.loads(read("Cargo.toml"))["workspace"]["package"]["version"]
    chart = re.search(r'^appVersion: "(.*)"$', read("docker/helm/everdesk/Chart.yaml"), flags=re.M)
    if not chart or chart.group(1) != ours:
        yield f"docker/helm/everdesk/Chart.yaml: appVersion is not {ours}, as in Cargo.toml"


CHECKS = {
    "sizes": check_sizes,
    "headers": check_headers,
    "dependencies": check_dependencies,
    "crate-sizes": check_crate_sizes,
    "isolation": check_isolation,
    "readers": check_readers,
    "counts": check_counts,
    "links": check_links,
    "paths": check_paths,
    "features": check_features,
    "adrs": check_adrs,
    "places": check_places,
    "make-help": check_make_help,
    "versions": check_versions,
}


def main(args):
    if "--fix" in args:
        fix_exceptions()
        fix_counts()
        args = [arg for arg in args if arg != "--fix"]
    chosen = list(CHECKS)
    if args:
        if len(args) != 2 or args[0] != "--only" or args[1] not in CHECKS:
            raise SystemExit(f"usage: tidy.py [--fix] [--only {'|'.join(CHECKS)}]")
        chosen = [args[1]]
    failures = [f"{name}: {problem}" for name in chosen for problem in CHECKS[name]()]
    for failure in failures:
        print(failure, file=sys.stderr)
    if failures:
        raise SystemExit(f"tidy: {len(failures)} to put right")
    print(f"tidy: {', '.join(chosen)} passed")


if __name__ == "__main__":
    main(sys.argv[1:])
