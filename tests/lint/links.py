#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Every relative link in Markdown leads to a file, and to a heading of that file.

    links.py            the repository; a link must not leave docs/, which the package ships alone
    links.py DIRECTORY  an installed copy of the manual"""
import functools
import pathlib
import re
import sys
from collections.abc import Iterator

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
import tree
from pages import prose


@functools.cache
def anchors(page: pathlib.Path) -> set[str]:
    titles = re.findall(r"^#+ (.+)$", re.sub(r"\]\(.*?\)", "", prose(page)), re.M)
    return {re.sub(r"[^\w-]", "", title.lower().replace(" ", "-")) for title in titles}


def faults_in(page: pathlib.Path, root: pathlib.Path) -> Iterator[str]:
    for number, line in enumerate(prose(page).splitlines(), 1):
        for path, anchor in re.findall(r"\]\((?!\w+:)([^#)\s]*)(?:#([^)\s]*))?\)", re.sub(r"`[^`]*`", "", line)):
            target = (page.parent / path).resolve() if path else page.resolve()
            if not target.exists():
                yield f"{page}:{number}: there is no {path}"
            elif not target.is_relative_to(root.resolve()):
                yield f"{page}:{number}: {path} is outside {root}: name it in code font, without a link"
            elif anchor and target.suffix == ".md" and anchor not in anchors(target):
                yield f"{page}:{number}: {path or page.name} has no heading #{anchor}"


def main() -> int:
    if len(sys.argv) > 1:
        roots = {page: pathlib.Path(sys.argv[1]) for page in pathlib.Path(sys.argv[1]).rglob("*.md")}
    else:
        names = tree.files("*.md")
        roots = {pathlib.Path(name): pathlib.Path("docs" if name.startswith("docs/") else ".") for name in names}
    faults = [fault for page, root in roots.items() for fault in faults_in(page, root)]
    print("\n".join(faults) or f"the links of {len(roots)} pages work")
    return bool(faults) or not roots


if __name__ == "__main__":
    sys.exit(main())
