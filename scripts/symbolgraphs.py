"""Extracts the public declarations of a module from a debug build, as symbol graphs."""

import subprocess
from pathlib import Path

ROOT: Path = Path(__file__).resolve().parent.parent
# The options of scripts/outside-flags that the extractor accepts. Each has one value.
EXTRACTOR_OPTIONS: set[str] = {"-I", "-Xcc", "-module-cache-path", "-sdk", "-swift-version", "-target"}


def extractor_flags(build: Path, module_cache: Path | None) -> list[str]:
    cache = ["--module-cache", str(module_cache)] if module_cache else []
    words = iter(subprocess.check_output([str(ROOT / "scripts/outside-flags"), str(build), *cache], text=True).splitlines())
    return [word for option in words if option in EXTRACTOR_OPTIONS for word in (option, next(words))]


def extract(module: str, flags: list[str], graphs: Path) -> None:
    """Writes the symbol graphs of a module's own declarations, including those in extensions of other modules' types."""
    graphs.mkdir()
    subprocess.check_call([
        "swift", "symbolgraph-extract", "-module-name", module, "-output-dir", str(graphs), "-minimum-access-level", "public",
        "-emit-extension-block-symbols", "-skip-inherited-docs", "-skip-synthesized-members", *flags])
