#!/usr/bin/python3 -B
# SPDX-License-Identifier: Apache-2.0
"""Lists the source tree in the current directory, which is a clone or an unpacked tarball.

    tree.py PATTERN...    prints the matching files, and fails if there is none
"""
import fnmatch
import functools
import os
import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator


def git(*arguments: str) -> str:
    return subprocess.run(["git", "-c", "core.quotePath=false", *arguments], stdout=subprocess.PIPE, check=True,
                          encoding="utf-8", errors="replace").stdout


def has_commit(revision: str) -> bool:
    """False in a tarball, even inside another repository, and in another user's clone, which git refuses to read."""
    if not os.path.exists(".git") or not shutil.which("git"):
        return False
    return subprocess.run(["git", "cat-file", "-e", f"{revision}^{{commit}}"], stderr=subprocess.DEVNULL).returncode == 0


def ignored_paths() -> re.Pattern[str]:
    """The patterns of .gitignore, without negation, for paths of the forms /a/file and /a/directory/."""
    path = pathlib.Path(".gitignore")
    lines = [".git", *(path.read_text().splitlines() if path.exists() else [])]
    globs = [line if line.startswith("/") else f"*/{line}" for line in lines if line and not line.startswith("#")]
    return re.compile("|".join(fnmatch.translate(glob + end) for glob in globs for end in ("", "/")))


def walk(prefix: str, ignored: re.Pattern[str]) -> Iterator[str]:
    for entry in os.scandir(prefix or "."):
        name = prefix + entry.name
        if entry.is_file(follow_symlinks=False) and not ignored.match(f"/{name}"):
            yield name
        elif entry.is_dir(follow_symlinks=False) and not ignored.match(f"/{name}/"):
            if not os.path.exists(f"{name}/CMakeCache.txt"):
                yield from walk(f"{name}/", ignored)


@functools.cache
def all_files() -> list[str]:
    if has_commit("HEAD"):
        return list(filter(os.path.isfile, git("ls-files", "-z").split("\0")))
    return sorted(walk("", ignored_paths()))


def is_test(name: str) -> bool:
    return name.startswith("tests/")


def files(*patterns: str, tests: bool = True) -> list[str]:
    """`*` also matches `/`. Exits if nothing matches, so that no linter passes without checking a file."""
    wanted = re.compile("|".join(map(fnmatch.translate, patterns)))
    found = [name for name in all_files() if wanted.match(name) and (tests or not is_test(name))]
    if not found:
        sys.exit(f"no file matches {' '.join(patterns)}; run the linter in the top directory of the source tree")
    return found


if __name__ == "__main__":
    print(*files(*sys.argv[1:]), sep="\n")
