#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints the time of each step, the slowest tests, the cases that failed or were skipped, and the totals.

    tests/report.py RESULTS_DIRECTORY

The directory holds BUILD-LABELS.xml from ctest, cases/TEST.xml from pytest, and the lists times, skipped-steps,
failed-steps and failed-runs from tests/run. With CI=true a skipped test fails the run."""
import collections
import os
import pathlib
import re
import sys
from typing import Iterator, NamedTuple
from xml.etree import ElementTree

PASSED, FAILED, SKIPPED = "passed", "failed", "skipped"
CMOCKA_CASE = re.compile(r"^\[ RUN      \] ([^\n]+)\n(.*?)\[ +(OK|FAILED|SKIPPED) \] \1$|^\[ RUN      \] ([^\n]+)$",
                         re.M | re.S)
CPU_TIME = re.compile(r"CPU time: (\d+)\S* s user, (\d+)\S* s system\s*\Z")  # from tests/timed
N_SLOWEST = 20


class Case(NamedTuple):
    name: str
    outcome: str
    reason: str = ""


def junit_case(name: str, element: ElementTree.Element) -> Case:
    skipped = element.find("skipped")
    if element.find("failure") is not None or element.find("error") is not None:
        return Case(name, FAILED)
    return Case(name, PASSED) if skipped is None else Case(name, SKIPPED, skipped.get("message", ""))


def pytest_cases(path: pathlib.Path) -> Iterator[Case]:
    cases: dict[str, Case] = {}
    for element in ElementTree.parse(path).iter("testcase"):
        case = junit_case(element.get("name", ""), element)
        key = f"{element.get('classname')}.{case.name}"
        if key not in cases or case.outcome == FAILED:  # an error in the teardown is a second entry
            cases[key] = case
    yield from cases.values()


def skip_reason(output: str) -> str:
    found = re.search(r"^skipped: (.*)", output, re.M)
    return found[1] if found else "no reason given"


def cmocka_cases(output: str) -> Iterator[Case]:
    for name, printed, verdict, unfinished in CMOCKA_CASE.findall(output):
        if verdict == "SKIPPED":
            yield Case(name, SKIPPED, skip_reason(printed))
        else:
            yield Case(name or unfinished, PASSED if verdict == "OK" else FAILED)


def program_cases(test: ElementTree.Element, preset: str, results: pathlib.Path) -> list[Case]:
    """The cases of one ctest test. A program without cases, such as a linter, counts as one."""
    name, output = test.get("name", ""), test.findtext("system-out") or ""
    if test.find("skipped[@message='SKIP_RETURN_CODE=77']") is not None:
        return [Case(f"{name} ({preset})", SKIPPED, skip_reason(output))]
    path = results / "cases" / f"{name}.xml"
    found = pytest_cases(path) if path.exists() else cmocka_cases(output)
    cases = [case._replace(name=f"{name} ({preset}): {case.name}") for case in found]
    # ctest marks a program that is missing as "notrun"; a leak, a timeout or a crash fails outside any case.
    succeeded = test.get("status") == "run"
    if not cases or (not succeeded and all(case.outcome != FAILED for case in cases)):
        cases.append(Case(f"{name} ({preset})", PASSED if succeeded else FAILED))
    return cases


def lines_of(path: pathlib.Path) -> list[str]:
    return path.read_text().splitlines() if path.exists() else []


def all_cases(results: pathlib.Path) -> list[Case]:
    runs = {path.stem: [case for test in ElementTree.parse(path).iter("testcase")
                        for case in program_cases(test, path.stem.partition("-")[0], results)]
            for path in sorted(results.glob("*.xml"))}
    unexplained = [f"ctest {run}" for run in lines_of(results / "failed-runs")
                   if all(case.outcome != FAILED for case in runs.get(run, []))]
    return [case for cases in runs.values() for case in cases] + \
        [Case(name, FAILED) for name in unexplained + lines_of(results / "failed-steps")] + \
        [Case(line, SKIPPED) for line in lines_of(results / "skipped-steps")]


def print_times(results: pathlib.Path) -> None:
    steps = re.findall(r"^(\d+) (\d+) (\d+) (.*)", "\n".join(lines_of(results / "times")), re.M)
    if not steps:
        return
    print("elapsed s   CPU s  step (some run side by side)")
    for elapsed, user, system, name in steps:
        print(f"{elapsed:>9} {int(user) + int(system):>7}  {name}")
    tests = [(float(test.get("time", 0)), f"{test.get('name')} ({path.stem.partition('-')[0]})", test.findtext("system-out") or "")
             for path in results.glob("*.xml") for test in ElementTree.parse(path).iter("testcase")]
    print("\nelapsed s   CPU s  slowest tests")
    for seconds, name, output in sorted(tests, reverse=True)[:N_SLOWEST]:
        cpu = CPU_TIME.search(output)
        print(f"{seconds:>9.0f} {int(cpu[1]) + int(cpu[2]) if cpu else '-':>7}  {name}")
    print()


def main() -> int:
    results = pathlib.Path(sys.argv[1])
    print_times(results)
    cases = all_cases(results)
    for outcome in (SKIPPED, FAILED):
        for case in cases:
            if case.outcome == outcome:
                print(f"{outcome}: {case.name}{': ' if case.reason else ''}{case.reason}")
    count = collections.Counter(case.outcome for case in cases)
    skips_fail = count[SKIPPED] > 0 and os.environ.get("CI", "").lower() not in ("", "0", "false")
    if skips_fail:
        print("The run fails because CI is set and tests were skipped.")
    if not cases:
        print("The run fails because no test was selected; tests/run --list prints the names.")
    print(f"{count[PASSED]} passed, {count[FAILED]} failed, {count[SKIPPED]} skipped")
    return int(count[FAILED] > 0 or skips_fail or not cases)


if __name__ == "__main__":
    sys.exit(main())
