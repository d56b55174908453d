"""The layers of the crates under node/, and the measures that scripts/tidy.py applies to them."""

import re

# Lowest first. A crate may use the crates in earlier rows, and none in its own row.
LAYERS = [
    ["base"],
    ["media", "search", "backup"],
    ["sockets"],
    ["services"],
    ["bots", "channels"],
    ["helpdesk", "actors"],
    ["api"],
    ["listeners"],
    ["admin"],
]
CRATES = [crate for layer in LAYERS for crate in layer]
CRATE_LINES_MAX = 20_000


def crates_below(crate: str) -> list[str]:
    """Returns the crates under node/ that a crate may use."""
    row = next(index for index, layer in enumerate(LAYERS) if crate in layer)
    return [lower for layer in LAYERS[:row] for lower in layer]


def modules_in_cycles(sources: dict[str, str]) -> list[str]:
    """Returns the top-level modules of a crate that import themselves through another one.

    `sources` maps paths below the crate's src/ to code without comments and literals.
    """
    imports: dict[str, set[str]] = {}
    for path, code in sources.items():
        module = path.split("/")[0].removesuffix(".rs")
        is_top_level = path in (f"{module}.rs", f"{module}/mod.rs")
        root = "(?:crate|super)" if is_top_level else "crate"
        for name, group in re.findall(rf"\b{root}::(?:(\w+)|\{{([^;]*)\}};)", code):
            imports.setdefault(module, set()).update([name] if name else re.findall(r"\w+", group))
    modules = {path.split("/")[0].removesuffix(".rs") for path in sources} - {"lib"}
    # A name that is not a module is an item of lib.rs, which may re-export it from any module.
    edges = {module: {name if name in modules else "lib" for name in imports.get(module, ())} for module in modules}
    reexports = re.findall(r"^pub(?:\(crate\))? use (?:crate::)?(\w+)", sources.get("lib.rs", ""), flags=re.MULTILINE)
    edges["lib"] = modules & {*reexports, *imports.get("lib", ())}
    return sorted(module for module in modules if _reaches_itself(module, edges))


def _reaches_itself(start: str, edges: dict[str, set[str]]) -> bool:
    seen: set[str] = set()
    pending = list(edges[start] - {start})
    while pending:
        module = pending.pop()
        if module not in seen:
            seen.add(module)
            pending.extend(edges[module])
    return start in seen
