"""The rule `terms` of scripts/tidy: names, comments and pages use the field's terms."""

import re
from collections.abc import Iterator
from pathlib import Path

# Each rejected word, and what to write instead. Plurals are rejected too.
REPLACEMENTS: dict[str, str] = {
    "complaint": "warning or validation error", "desk": "router, controller or manager",
    "door": "endpoint, admission queue or connection handle", "flaw": "validation error", "flawed": "invalid",
    "keeper": "manager", "patience": "timeout", "pupil": "simulated node", "refusal": "rejection",
    "remedies": "remediations", "remedy": "remediation", "told": "notified, logged or reported",
    "unheard": "pending", "upkeep": "maintenance",
}
ANY_WORD: re.Pattern[str] = re.compile("|".join(REPLACEMENTS), re.IGNORECASE)
NAME: re.Pattern[str] = re.compile(r"\w+")
# ZooKeeper is one word.
PART: re.Pattern[str] = re.compile(r"ZooKeeper|[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
QUOTED: re.Pattern[str] = re.compile(r"^```.*?^```|`[^`\n]*`", re.MULTILINE | re.DOTALL)
# These files of the first commit predate the linters, like those of lint-exempt.txt.
FIRST_COMMIT: re.Pattern[str] = re.compile(
    r"(?:^Package|/(?:ByteReader|ByteWriter|Bytes|CRC32C|Eventually|Locked|ManualTime|MonotonicTime|PrimitivesTests"
    r"|SeededRandom|TemporaryDirectory|TimeSource|ULID))\.swift$")


def read_rows(path: Path) -> list[list[str]]:
    """Returns the words of each line that is not a comment, or nothing if the file does not exist."""
    lines: list[str] = path.read_text(encoding="utf-8").splitlines() if path.exists() else []
    return [line.split() for line in lines if line.strip() and not line.startswith("#")]


class Terms:
    """Finds the rejected words in the files of one repository."""

    def __init__(self, root: str) -> None:
        self.exempt: set[str] = {row[0] for row in read_rows(Path(root, "scripts/lint-exempt.txt"))}
        self.exempt |= {"scripts/terms.py", "scripts/released-names.txt"}
        self.released: dict[str, tuple[str, ...]] = {}
        for name, *paths in read_rows(Path(root, "scripts/released-names.txt")):
            self.released[name] = self.released.get(name, ()) + tuple(paths or [""])

    def violations(self, path: str, text: str) -> Iterator[tuple[int, str]]:
        """Yields the offset and a message for each rejected word in a file's name or text."""
        if path in self.exempt or FIRST_COMMIT.search(path):
            return
        for _, message in self.in_text(path, Path(path).name, is_page=False):
            yield 0, message
        yield from self.in_text(path, text, is_page=path.endswith(".md"))

    def in_text(self, path: str, text: str, *, is_page: bool) -> Iterator[tuple[int, str]]:
        for found in NAME.finditer(text) if ANY_WORD.search(text) else ():
            name: str = found.group()
            if not ANY_WORD.search(name):
                continue
            # A released name does not permit the same word in a sentence.
            is_sentence: bool = name[1:].islower() and is_prose(text, found.start(), is_page=is_page)
            if path.startswith(self.released.get(name, ())) and not is_sentence:
                continue
            for part in PART.findall(name):
                if advice := REPLACEMENTS.get(part.lower()) or REPLACEMENTS.get(part.lower().removesuffix("s")):
                    yield found.start(), f"'{name}': write {advice}"


def is_prose(text: str, offset: int, *, is_page: bool) -> bool:
    """Returns whether the offset is in a page or a `//` comment, and not between backticks."""
    line: str = text[text.rfind("\n", 0, offset) + 1:offset]
    if not is_page and not re.search(r"(?:^|\s)//", line):
        return False
    return not any(quoted.start() <= offset < quoted.end() for quoted in QUOTED.finditer(text))
