#!/usr/bin/python3 -B
# SPDX-License-Identifier: Apache-2.0
"""Ends a linter that cannot run, with the line and the exit status that tests/report.py counts as a skip.

    skip.py PROGRAM || exit    skips a shell script unless the program is installed
"""
import shutil
import sys
from typing import NoReturn


def because(reason: str) -> NoReturn:
    print(f"skipped: {reason}")
    sys.exit(77)


def unless_installed(program: str) -> None:
    if not shutil.which(program):
        because(f"{program} is not installed")


if __name__ == "__main__":
    unless_installed(sys.argv[1])
