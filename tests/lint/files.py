#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Every file of ours: its SPDX line, its size, and no path of one machine in it."""
import pathlib
import re
import sys

import tree

MAX_LINES = 900
MACHINE_PATH = re.compile(r"/(?<![\w.]/)(work|farm|root)/")


def main() -> int:
    faults = []
    for name in tree.files("*"):
        path = pathlib.Path(name)
        if name.startswith(("tests/fuzz/corpus/", "tests/data/")) or path.suffix == ".mmdb":
            continue
        text = path.read_text(errors="replace")
        lines = text.splitlines()
        if path.suffix in (".c", ".h"):
            if not lines or "SPDX-License-Identifier: Apache-2.0" not in lines[0]:
                faults.append(f"{name}:1: the first line is the SPDX line")
            if len(lines) > MAX_LINES:
                faults.append(f"{name}:{len(lines)}: over {MAX_LINES} lines: split it by subject")
        for number, line in enumerate(lines, 1):
            if MACHINE_PATH.search(line) and name != "tests/lint/files.py":
                faults.append(f"{name}:{number}: a path of one machine")
    print("\n".join(faults) or "every file is in order")
    return bool(faults)


if __name__ == "__main__":
    sys.exit(main())
