#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Each value in the tables of docs/reference/limits.md equals the C constant that its row names."""
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = "docs/reference/limits.md"
UNITS = {"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}
VALUE = re.compile(r"([\d,]+)(?: (KiB|MiB|GiB|bytes))?")
SOURCE = re.compile(r"`([\w/.]+):(\w+)`")


def constant(path: str, name: str) -> int:
    """The value of an enum member that is defined by numbers, `*` and `<<`."""
    found = re.search(rf"\b{name} = ([\d *<]+?) *(?:[,}}\n]|/\*)", (ROOT / path).read_text())
    if not found:
        raise LookupError(f"{path} does not define {name} as a number")
    value = 1
    product, _, shift = found[1].partition("<<")
    for factor in product.split("*"):
        value *= int(factor)
    return value << int(shift or 0) << (20 if name.endswith("_MIB") else 0)


def row_fault(cells: list[str]) -> str | None:
    value, source = VALUE.fullmatch(cells[1]), SOURCE.fullmatch(cells[-1])
    if not value or not source:
        return "expected a number in the second column and `file:CONSTANT` in the last"
    try:
        actual = constant(*source.groups())
    except (LookupError, OSError) as error:
        return str(error)
    if actual != int(value[1].replace(",", "")) * UNITS.get(value[2], 1):
        return f"the page says {cells[1]}, but {source[2]} is {actual}"
    return None


def main() -> int:
    faults, n_rows = [], 0
    for number, line in enumerate((ROOT / PAGE).read_text().splitlines(), 1):
        cells = [cell.strip() for cell in line.strip("|").split("|")]
        if line.startswith("|") and cells[0] not in ("Limit", "---"):
            n_rows += 1
            if fault := row_fault(cells):
                faults.append(f"{PAGE}:{number}: {fault}")
    if not n_rows:
        faults.append(f"{PAGE}:1: expected a table of limits")
    print("\n".join(faults) or "every documented limit matches its constant")
    return bool(faults)


if __name__ == "__main__":
    sys.exit(main())
