#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Every warning and error has a message, and none is a bare errno text."""
import pathlib
import re
import sys
from collections.abc import Iterator

import tree

TABLE = "core/log/log_messages.def"
ROW = re.compile(r'^(?:MESSAGE|SUMMARY)\("([^"]+)", "(.*)"\)$', re.M)
CALL = re.compile(r'\bLOG_(?:WARN|ERROR)\(\s*"([^"]+)"((?:"(?:\\.|[^"\\])*"|[^";])*);')
BARE = [
    (re.compile(r"\b(strerror|strerror_r|strerrordesc_np|perror)\(|%m\b(?![-%])"), "use err_text(), which adds the remedy"),
    (re.compile(r"\badmin_fail\(\w+, \d+,\s*err_text\("), "say what failed before err_text()"),
]
# These make err_text() and the `error` field, or a connection's short `reason`, which is never a whole message.
MAY_USE_LIBC = {"core/base/error.c", "core/log/log_message.c", "core/net/conn.c", "core/tls/tls.c", "core/net/conn_tls.c"}


def faults_in(path: str, text: str, table: dict[str, str]) -> Iterator[str]:
    def at(match: re.Match) -> str:
        return f"{path}:{text.count(chr(10), 0, match.start()) + 1}"
    for call in CALL.finditer(text):
        event, fields = call.groups()
        if '"msg"' in fields:
            continue
        if event not in table:
            yield f'{at(call)}: {event}: add kv_str("msg", "what failed; remedy"), or a row in {TABLE}'
        for name in re.findall(r"\{(\w+)\}", table.get(event, "")):
            if f'("{name}",' not in fields:
                yield f"{at(call)}: {event}: its row in {TABLE} needs the field {name}"
    for pattern, remedy in BARE if path not in MAY_USE_LIBC else []:
        for match in pattern.finditer(text):
            yield f"{at(match)}: {match[0]}: {remedy}"


def main() -> int:
    table = dict(ROW.findall(pathlib.Path(TABLE).read_text()))
    paths = tree.files("*.c", tests=False)
    sources = {path: pathlib.Path(path).read_text() for path in paths}
    faults = [fault for path, text in sources.items() for fault in faults_in(path, text, table)]
    logged = {event for text in sources.values() for event, _ in CALL.findall(text)}
    faults += [f"{TABLE}: {event}: no warning or error has this name" for event in sorted(table.keys() - logged)]
    print("\n".join(faults) or "every warning and error has a message")
    return bool(faults)


if __name__ == "__main__":
    sys.exit(main())
