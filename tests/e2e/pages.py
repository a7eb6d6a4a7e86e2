# SPDX-License-Identifier: Apache-2.0
"""The commands in our documents. A block's fence says where a test runs it:

    sh          beside the quickstart's cluster, in the repository's root     test_docs.py
    sh build    where the programs were built                                 test_delivery.py
    sh desk     at the operator's machine of docs/tutorials/multi-region.md             test_delivery.py
    sh edge     as root on one of its edges; `sh gtm`, on one of its GTMs     test_delivery.py
    sh unrun    nowhere; tests/lint/unrun.txt says why

The blocks of one page and place are one script, top to bottom, that ends at the first failure."""
import dataclasses
import pathlib
import re
import textwrap

ROOT = pathlib.Path(__file__).resolve().parents[2]
FENCES = ("sh", "sh build", "sh desk", "sh edge", "sh gtm", "sh unrun")
BLOCK = re.compile(r"^ *```(.*)\n((?:.*\n)*?) *```$", re.M)


@dataclasses.dataclass
class Block:
    line: int
    fence: str
    text: str


def names() -> list[str]:
    return ["README.md", *sorted(str(path.relative_to(ROOT)) for path in ROOT.glob("docs/**/*.md"))]


def blocks(page: str) -> list[Block]:
    text = (ROOT / page).read_text()
    return [Block(text.count("\n", 0, found.start()) + 1, found[1], textwrap.dedent(found[2]))
            for found in BLOCK.finditer(text)]


def prose(path: pathlib.Path) -> str:
    """The page with its fenced blocks blanked, so that line numbers stay the same."""
    return BLOCK.sub(lambda found: "\n" * found[0].count("\n"), path.read_text())


def having(fence: str) -> list[str]:
    return [page for page in names() if any(block.fence == fence for block in blocks(page))]


def script(page: str, fence: str) -> str:
    """For bash. Each command is in the line that it has in the page, and one that fails says so."""
    lines = [f"""set -eEu -o pipefail; trap 'echo "{page}:$LINENO: failed: $BASH_COMMAND" >&2' ERR"""]
    for block in blocks(page):
        if block.fence == fence:
            lines += [""] * (block.line - len(lines)) + block.text.splitlines()
    return "\n".join(lines)
