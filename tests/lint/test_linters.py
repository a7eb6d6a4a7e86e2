# SPDX-License-Identifier: Apache-2.0
"""Each linter fails on a planted defect. Every test has its own small git repository."""
import json
import os
import pathlib
import shutil
import subprocess

import pytest

LINT = pathlib.Path(__file__).resolve().parent
ROOT = LINT.parents[1]
HOUR_S = 3600
SKIPPED = 77

BAD_PYTHON = "print(undefined_name)\n"
BAD_SHELL = "#!/bin/sh\necho $1\n"
BAD_JAVASCRIPT = "undefinedName();\n"
BAD_TYPES = "export const size = Math.abs('text');\n"
BAD_C = "int same(int x) { return x == x; }\n"
DIVISION_BY_ZERO = "int ratio(int x) { int zero = 0; return x / zero; }\n"  # only the analyzer finds it
EXEMPT = {"tests/old.py": BAD_PYTHON, "old": BAD_SHELL, "page/old.js": BAD_JAVASCRIPT + BAD_TYPES, "tests/old.c": BAD_C}


class Repository:
    def __init__(self, path: pathlib.Path):
        self.path, self.clock_s = path, 1_700_000_000
        self.env = {"PATH": os.environ["PATH"], "GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_NOSYSTEM": "1"}

    def git(self, *arguments: str) -> str:
        return subprocess.run(["git", "-c", "user.name=Test", "-c", "user.email=test@example.com", *arguments], cwd=self.path,
                              env={**self.env, "GIT_COMMITTER_DATE": f"{self.clock_s} +0000"}, check=True,
                              stdout=subprocess.PIPE, text=True).stdout.strip()

    def add(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            (self.path / name).parent.mkdir(parents=True, exist_ok=True)
            (self.path / name).write_text(text)
        self.git("add", *files)

    def commit(self, files: dict[str, str], after_s: int = 1) -> str:
        self.clock_s += after_s
        self.add(files)
        self.git("commit", "-qm", "Change")
        return self.git("rev-parse", "HEAD")

    def copy(self, kind: str) -> "Repository":
        """In a subdirectory, so that git would find this repository from a tarball."""
        copy = Repository(self.path / "copy")
        self.git("clone", "-q", *(["--depth=1"] if kind == "shallow" else []), self.path.as_uri(), "copy")
        if kind == "tarball":
            shutil.rmtree(copy.path / ".git")
        elif kind == "other owner":
            copy.env["GIT_TEST_ASSUME_DIFFERENT_OWNER"] = "1"
        elif kind == "no tools":
            copy.env["PATH"] = str(self.path / "bin")
            (self.path / "bin").mkdir()
            for name in ("bash", "dirname"):
                (self.path / "bin" / name).symlink_to(shutil.which(name))
        return copy

    def exempt(self, *names: str) -> None:
        with open(self.path / "tests/lint/exempt.txt", "a") as file:
            file.writelines(f"{name}\n" for name in names)

    def lint(self, linter: str, *arguments: str, status: int, base: str = "") -> str:
        env = {name: value for name, value in os.environ.items() if not name.startswith("GIT_")}
        result = subprocess.run([LINT / linter, *arguments], cwd=self.path, env={**env, **self.env, "MERIDIAN_BASE": base},
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if result.returncode == SKIPPED != status and "is not installed" in result.stdout:
            pytest.skip(result.stdout.removeprefix("skipped: ").strip())
        assert result.returncode == status and "Traceback" not in result.stdout, result.stdout
        return result.stdout

    def tidy(self, *arguments: str, **options) -> str:
        commands = [{"directory": str(self.path), "file": str(file), "command": f"gcc -I{self.path} -w -c {file}"}
                    for file in self.path.rglob("*.c")]
        (self.path / "compile_commands.json").write_text(json.dumps(commands))
        return self.lint("tidy", ".", *arguments, **options)


@pytest.fixture
def repo(tmp_path) -> Repository:
    """Has one exempt file with a defect in each language."""
    made = Repository(tmp_path)
    made.git("init", "-q", "-b", "main")
    configs = {name: (ROOT / name).read_text() for name in (".clang-tidy", "tests/.clang-tidy")}
    released = made.commit({**EXEMPT, **configs, "core/old.c": "int old;\n"})
    made.commit({"tests/lint/exempt.txt": "\n".join([f"commit {released}", *EXEMPT, ""])})
    return made


def test_exempt_files_are_not_checked(repo):
    repo.add({"new.py": "", "new.sh": "#!/bin/sh\n", "tests/new.js": ""})
    for linter in ("exempt.py", "python", "shell"):
        repo.lint(linter, status=0)
    assert "checked 1 JavaScript files" in repo.lint("javascript", status=0)
    assert "checked 1 C files" in repo.tidy(status=0)


def test_an_entry_for_a_deleted_file_fails(repo):
    repo.git("rm", "-q", "old")
    assert "old is not a tracked file" in repo.lint("exempt.py", status=1)


@pytest.mark.parametrize("text", ["print(other_name)\n", BAD_PYTHON], ids=["new", "copy"])
def test_a_new_file_cannot_be_exempt(repo, text):
    repo.commit({"tests/new.py": text})
    repo.exempt("tests/new.py")
    assert "tests/new.py is newer than commit" in repo.lint("exempt.py", status=1)


def test_product_c_cannot_be_exempt(repo):
    repo.exempt("core/old.c")
    assert "core/old.c is product C" in repo.lint("exempt.py", status=1)


def test_a_renamed_file_stays_exempt(repo):
    repo.add({"new.py": ""})
    repo.git("mv", "tests/old.py", "tests/moved.py")
    repo.commit({"tests/lint/exempt.txt": (repo.path / "tests/lint/exempt.txt").read_text().replace("old.py", "moved.py")})
    repo.lint("exempt.py", status=0)
    repo.lint("python", status=0)


@pytest.mark.parametrize("linter, name, text, finding", [
    ("python", "tests/new.py", BAD_PYTHON, "undefined name 'undefined_name'"),
    ("python", "tests/new", "#!/usr/bin/env python3\n" + BAD_PYTHON, "undefined name 'undefined_name'"),
    ("shell", "deploy/new.sh", BAD_SHELL, "SC2086"),
    ("shell", "deploy/new", "#!/usr/bin/env bash\necho $1\n", "SC2086"),
    ("javascript", "tests/new.js", BAD_JAVASCRIPT, "no-undef"),
    ("javascript", "page/new.js", BAD_TYPES, "TS2345"),
])
def test_a_defect_in_a_new_file_fails(repo, linter, name, text, finding):
    repo.add({name: text})
    output = repo.lint(linter, status=1)
    assert name in output and finding in output


def test_javascript_types_are_checked_only_in_new_product_files(repo):
    repo.add({"page/new.js": "import { size } from './old.js';\ndocument.title = `${size}`;\n",
              "tests/new.js": "process.exit(Math.abs('text'));\n"})
    assert "checked 2 JavaScript files" in repo.lint("javascript", status=0)


def test_python_types_are_checked_except_in_tests(repo):
    mistyped = "size: int = 'text'\n"
    repo.add({"tests/e2e/new.py": mistyped, "tests/bench/test_new.py": mistyped, "deploy/new.py": ""})
    repo.lint("python-types", status=0)
    sources = ["deploy/new.py", "tests/bench/new.py", "tests/report.py"]
    repo.add(dict.fromkeys(sources, mistyped))
    output = repo.lint("python-types", status=1)
    assert all(f"{name}:1: error: Incompatible types" in output for name in sources)


@pytest.mark.parametrize("kind", ["shallow", "tarball", "other owner", "no tools"])
def test_every_kind_of_copy_lists_the_same_files(repo, kind):
    repo.commit({".gitignore": (ROOT / ".gitignore").read_text(), "core/state/a b.c": ""})
    copy = repo.copy(kind)
    for name in ("build/a.c", "state/a", "tests/__pycache__/a", "core/crash-1", "out/CMakeCache.txt"):
        (copy.path / name).parent.mkdir(exist_ok=True)
        (copy.path / name).touch()
    assert copy.lint("tree.py", "*", status=0).strip() == repo.git("ls-files")


@pytest.mark.parametrize("kind", ["shallow", "tarball", "other owner"])
def test_without_history_only_comparisons_are_skipped(repo, kind):
    repo.commit({"core/new.c": BAD_C + "int   spaced;\n"})
    copy = repo.copy(kind)
    assert copy.lint("exempt.py", status=SKIPPED).startswith("skipped: ")
    copy.exempt("core/old.c")
    assert "core/old.c is product C" in copy.lint("exempt.py", status=1)
    assert "core/new.c:2" in copy.lint("format", status=1)
    assert "core/new.c:1" in copy.tidy(status=1)
    assert copy.tidy("--analyze-changed", status=SKIPPED).startswith("skipped: ")


def test_changes_in_a_shallow_clone_are_analyzed(repo):
    copy = repo.copy("shallow")
    copy.commit({"core/new.c": DIVISION_BY_ZERO})
    output = copy.tidy("--analyze-changed", status=1)
    assert "core.DivideZero" in output and "checked 1 C files" in output
    assert "is not a commit of this clone" in copy.tidy("--analyze-changed", base="HEAD~2", status=1)


def test_a_linter_without_its_program_is_skipped(repo):
    repo.commit({"new.py": "", "new.sh": "", "new.js": ""})
    copy = repo.copy("no tools")
    for linter, program in {"format": "clang-format-14", "python": "pyflakes3", "python-types": "mypy", "shell": "shellcheck",
                            "javascript": "npm"}.items():
        assert copy.lint(linter, status=SKIPPED) == f"skipped: {program} is not installed\n"
    assert copy.tidy(status=SKIPPED) == "skipped: clang-tidy-14 is not installed\n"


def test_a_linter_without_files_fails(repo):
    repo.git("rm", "-q", "core/old.c", "tests/old.c")
    for linter in ("format", "links.py", "python", "python-types", "shell", "javascript"):
        assert repo.lint(linter, status=1).startswith("no ")
    assert "no c files" in repo.tidy(status=1)


@pytest.mark.parametrize("name", ["core/new.c", "tests/unit/test_new.c"])
def test_tidy_checks_product_and_new_tests(repo, name):
    repo.add({name: BAD_C})
    output = repo.tidy(status=1)
    assert name in output and "misc-redundant-expression" in output


def test_the_analyzer_runs_only_on_request(repo):
    head = repo.commit({"core/new.c": DIVISION_BY_ZERO})
    repo.tidy(status=0)
    repo.tidy("--analyze-changed", base=head, status=0)
    assert "core.DivideZero" in repo.tidy("--analyze-changed", base="HEAD~", status=1)
    assert "core.DivideZero" in repo.tidy("--analyze-all", base=head, status=1)


def test_without_an_upstream_difference_the_last_four_hours_are_analyzed(repo):
    repo.commit({"core/earlier.c": DIVISION_BY_ZERO})
    repo.commit({"core/recent.c": DIVISION_BY_ZERO}, after_s=2 * HOUR_S)
    repo.commit({"core/head.c": DIVISION_BY_ZERO}, after_s=3 * HOUR_S)
    repo.git("branch", "upstream")
    repo.git("branch", "-q", "--set-upstream-to=upstream")
    (repo.path / "core/old.c").write_text(DIVISION_BY_ZERO)  # uncommitted
    output = repo.tidy("--analyze-changed", status=1)
    assert all(f"core/{name}.c:1" in output for name in ("recent", "head", "old")) and "earlier.c" not in output


def test_commits_ahead_of_upstream_are_analyzed(repo):
    repo.commit({"core/pushed.c": DIVISION_BY_ZERO})
    repo.git("branch", "upstream")
    repo.git("branch", "-q", "--set-upstream-to=upstream")
    repo.commit({"core/local.c": DIVISION_BY_ZERO})
    repo.commit({"README": "text\n"}, after_s=9 * HOUR_S)
    output = repo.tidy("--analyze-changed", status=1)
    assert "core/local.c:1" in output and "pushed.c" not in output


def test_renames_and_include_lines_are_not_changes(repo):
    base = repo.commit({"core/a.c": DIVISION_BY_ZERO, "core/b.c": "#include <stddef.h>\nint b;\n" + DIVISION_BY_ZERO})
    repo.git("mv", "core/a.c", "core/moved.c")
    repo.commit({"core/b.c": "#include <stdint.h>\n\nint b;\n" + DIVISION_BY_ZERO})
    assert "checked 0 C files" in repo.tidy("--analyze-changed", base=base, status=0)


def test_a_changed_header_selects_its_own_source_and_its_includers(repo):
    user = '#include "core/size.h"\nint ratio(int x) { int size = SIZE; return x / size; }\n'
    base = repo.commit({"core/size.h": "#define SIZE 1\n", "core/size.c": user, "core/outer.h": '#include "size.h"\n',
                        "core/direct.c": user, **{f"core/indirect{n}.c": user.replace("size.h", "outer.h") for n in range(3)}})
    repo.add({"core/size.h": "#define SIZE 0\n"})
    output = repo.tidy("--analyze-changed", base=base, status=1)
    assert all(f"core/{name}.c:2" in output for name in ("size", "direct", "indirect0")) and "checked 5 C files" in output


def test_the_largest_changes_are_analyzed_and_all_are_checked(repo):
    repo.add({**{f"core/small{n}.c": "int a;\n" for n in range(120)}, "core/very_large.c": "int a;\n" + DIVISION_BY_ZERO,
              "tests/last.c": BAD_C})
    output = repo.tidy("--analyze-changed", base="HEAD", status=1)
    assert "core/very_large.c:2" in output and "tests/last.c:1" in output and "checked 122 C files, 20 of them" in output


def test_includers_are_limited_and_the_rest_is_counted(repo):
    repo.commit({**{f"core/user{n}.c": '#include "common.h"\n' for n in range(122)}, "core/z.c": '#include "rare.h"\n' + BAD_C})
    repo.add({"core/common.h": "int a;\n", "core/rare.h": "int b;\n"})
    output = repo.tidy("--analyze-changed", base="HEAD", status=1)
    assert "core/z.c:2" in output and "checked 120 C files" in output and "3 are left for `tests/run --long`" in output


@pytest.mark.parametrize("name, header, finding", [
    ("core/log/a.c", "core/base/b.h", None),
    ("edge/http/a.c", "core/log/b.h", None),
    ("edge/main.c", "edge/http/b.h", None),
    ("core/base/a.c", "core/log/b.h", "core/base may not include core/log/b.h"),
    ("core/base/a.c", "../log/b.h", "core/base may not include core/log/b.h"),
    ("gtm/zone/a.c", "edge/http/b.h", "gtm/zone may not include edge/http/b.h"),
    ("edge/a.c", "core/base/b.h", "move it to a subdirectory"),
    ("edge/new/a.c", "core/base/b.h", "edge/new is not in"),
    ("core/log/a.c", "curl/curl.h", "may be included only in"),
])
def test_an_include_must_point_to_a_lower_layer(repo, name, header, finding):
    repo.git("rm", "-q", "core/old.c")
    repo.add({"tests/lint/layers.txt": "core (): base\n\tlog\nedge (core): http\ngtm (core): zone\n",
              **{f"{directory}/b.h": "" for directory in ("core/base", "core/log", "edge/http")}, name: f'#include "{header}"\n'})
    assert (finding or "every include") in repo.lint("layers.py", status=1 if finding else 0)


def test_a_directory_cannot_be_listed_twice(repo):
    repo.add({"tests/lint/layers.txt": "core (): base log base\n"})
    assert "core/base is listed twice" in repo.lint("layers.py", status=1)
