#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Selects the files that the linters check. As a program, verifies the list of exempt files.

exempt.txt names a commit and the files of that commit that are not linted. The list can only shrink.
"""
import pathlib
import re
import sys

import skip
import tree

LIST = "tests/lint/exempt.txt"
TEST_DATA = ("tests/fuzz/corpus/", "tests/data/")
SUFFIXES = {".py": "python", ".sh": "shell", ".bash": "shell", ".js": "javascript", ".mjs": "javascript",
            ".cjs": "javascript", ".c": "c", ".h": "c"}
FIRST_LINES = {"python": rb"#!.*\bpython", "javascript": rb"#!.*\bnode\b",
               "shell": rb"#!.*\b(ba|da|k)?sh\b|# (bash completion|shellcheck shell=)"}


def language_of(name: str) -> str | None:
    path = pathlib.Path(name)
    if name.startswith(TEST_DATA):
        return None
    if path.suffix in SUFFIXES:
        return SUFFIXES[path.suffix]
    with path.open("rb") as file:
        first_line = file.readline(200)
    return next((language for language, pattern in FIRST_LINES.items() if re.match(pattern, first_line)), None)


def read_list() -> tuple[str, dict[str, int]]:
    """The commit, and each exempt file with its line number."""
    lines = enumerate(pathlib.Path(LIST).read_text().splitlines(), 1)
    (commit, _), *entries = [(line, number) for number, line in lines if line and not line.startswith("#")]
    return commit.removeprefix("commit "), dict(entries)


def files_to_lint(language: str) -> list[str]:
    _, entries = read_list()
    files = [name for name in tree.files("*") if name not in entries and language_of(name) == language]
    if not files:
        sys.exit(f"no {language} files to check")
    return files


def files_of(commit: str) -> set[str]:
    """The files of that commit that still exist, by their current names."""
    changes = tree.git("diff", "--name-status", "--find-renames=30%", "-l0", "--diff-filter=A", commit, "--")
    return set(tree.files("*")) - {line.split("\t")[1] for line in changes.splitlines()}


def main() -> int:
    commit, entries = read_list()
    existing, has_history, findings = set(tree.files("*")), tree.has_commit(commit), []
    allowed = files_of(commit) if has_history else existing
    for name, number in entries.items():
        if name not in existing:
            findings.append(f"{LIST}:{number}: {name} is not a tracked file; delete the line, or enter the new name")
        elif name not in allowed:
            findings.append(f"{LIST}:{number}: {name} is newer than commit {commit[:8]}; delete the line and lint the file")
        elif language_of(name) == "c" and not tree.is_test(name):
            findings.append(f"{LIST}:{number}: {name} is product C, which is never exempt; delete the line")
    if not findings and not has_history:
        skip.because(f"the age of the exempt files is unknown without commit {commit[:8]}; use a full clone that you own")
    print("\n".join(findings) or f"{len(entries)} files are exempt")
    return bool(findings)


if __name__ == "__main__":
    sys.exit(main())
