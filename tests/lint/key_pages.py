#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The pages of configuration keys match --print-config-help. Sections that both daemons print go to one page.

    key_pages.py EDGE GTM [--write]"""
import difflib
import pathlib
import re
import subprocess
import sys

REFERENCE = pathlib.Path("docs/reference")
SHARED_PAGE = "shared-keys.md"
SHARED_TITLE = """\
# Keys of both daemons

These sections are the same in the configuration files of [meridian-edge](edge.md) and [meridian-gtm](gtm.md).

"""


def sections_of(program: str) -> list[str]:
    text = subprocess.check_output([program, "--print-config-help"], text=True)
    return re.split(r"^(?=## )", text + "\n", flags=re.M)


def anchor_of(section: str) -> str:
    return re.sub(r"[^\w-]", "", section.partition("\n")[0].lower())


def pages_of(edge: list[str], gtm: list[str]) -> dict[str, str]:
    shared = [section for section in edge if section in gtm]
    link = re.compile(rf"\]\(#({'|'.join(map(anchor_of, shared))})\)")
    pages = {name: link.sub(rf"]({SHARED_PAGE}#\1)", "".join(section for section in sections if section not in shared))
             for name, sections in (("edge.md", edge), ("gtm.md", gtm))}
    return {name: text.rstrip() + "\n" for name, text in (pages | {SHARED_PAGE: SHARED_TITLE + "".join(shared)}).items()}


def main() -> int:
    edge, gtm, *options = sys.argv[1:]
    differences: list[str] = []
    for name, text in pages_of(sections_of(edge), sections_of(gtm)).items():
        page = REFERENCE / name
        if options == ["--write"]:
            page.write_text(text)
        differences += difflib.unified_diff(page.read_text().splitlines(True), text.splitlines(True), str(page), "program")
    sys.stdout.writelines(differences)
    return bool(differences)


if __name__ == "__main__":
    sys.exit(main())
