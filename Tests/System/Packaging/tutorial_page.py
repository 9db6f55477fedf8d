"""Reads the steps of the tutorial from its code blocks.

console   commands after "$ ", each followed by its output
diff      "+++ PATH", then hunks that are separated by "@@" and located by their context
swift     "// PATH", then a whole file
text      the output of `apus dev` in response to the previous step
"""

import re
import sys
from dataclasses import dataclass
from pathlib import Path

from support import ROOT

PAGE: Path = ROOT / "docs/start/tutorial.md"


@dataclass
class Command:
    line: str
    output: str
    dev_output: str = ""

    @property
    def fails(self) -> bool:
        """Whether the page shows a failed test run."""
        return re.search("Test run with .* failed", self.output) is not None


@dataclass
class Edit:
    """Consecutive changes of files, which are built together."""

    section: str
    blocks: list[str]
    dev_output: str = ""

    @property
    def error(self) -> str | None:
        """The compile error that the page announces."""
        found = re.search("error: .*", self.dev_output)
        return found[0] if found else None

    def touches(self, directory: str) -> bool:
        return any(block.split()[1].startswith(f"{directory}/") for block in self.blocks)

    def apply(self, package: Path) -> None:
        for block in self.blocks:
            header, body = block.split("\n", 1)
            marker, name = header.split()
            file = package / name
            file.write_text(patched(file.read_text(), body) if marker == "+++" else body)


def patched(text: str, diff: str) -> str:
    for hunk in diff.split("@@\n"):
        lines = hunk.splitlines()
        old = "\n" + "".join(line[1:] + "\n" for line in lines if not line.startswith("+"))
        new = "\n" + "".join(line[1:] + "\n" for line in lines if not line.startswith("-"))
        if text.count(old) != 1:
            sys.exit(f"FAILED a hunk of {PAGE.name} matches {text.count(old)} places:\n{hunk}")
        text = text.replace(old, new)
    return text


def matches(expected: str, output: str) -> bool:
    """Compares output with the page, in which "…" stands for any text.

    White space, colours and the times in the timeline of an exploration are ignored.
    """
    expected, output = (re.sub(r"^ +\d+\.\d{3} ", "", text, flags=re.M) for text in (expected, output))
    pattern = ".*".join(map(re.escape, re.split("…+", "".join(expected.split()))))
    return re.fullmatch(pattern, re.sub(r"\s|\x1b\[[\d;]*m", "", output)) is not None


def read_steps() -> list[Command | Edit]:
    steps: list[Command | Edit] = []
    section = ""
    for heading, kind, body in re.findall(r"^## ([^\n]+)|^```(\w*)\n(.*?)^```$", PAGE.read_text(encoding="utf-8"), re.M | re.S):
        if heading:
            section = heading
        elif kind == "console":
            steps += [Command(*part.split("\n", 1)) for part in re.split(r"^\$ ", body, flags=re.M)[1:]]
        elif kind == "text":
            steps[-1].dev_output = body
        elif kind not in ("diff", "swift"):
            sys.exit(f"FAILED the section '{section}' has a block of the unknown kind '{kind}'")
        elif isinstance(last := steps[-1], Edit):
            last.blocks.append(body)
        else:
            steps.append(Edit(section, [body]))
    return steps
