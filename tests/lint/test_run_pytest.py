# SPDX-License-Identifier: Apache-2.0
"""tests/run-pytest skips a test that lacks a tool, only on request, and hides no other failure."""
import os
import pathlib
import subprocess

CASES = """
import subprocess, pytest
@pytest.fixture(scope="module")
def compiled(): subprocess.run(["cc", "-E", "-"], input=b"#include <absent.h>", check=True)
def test_header(compiled): pass
def test_header_again(compiled): pass
def test_program(): subprocess.run(["absent-program"])
def test_module(): import absent_module
def test_fails_without_a_built_program(): subprocess.run(["bin/meridian-edge"])
def test_fails_without_a_file(): open("absent-file")
"""


def run(directory, source, skip_missing):
    (directory / "test_cases.py").write_text(source)
    return subprocess.run([pathlib.Path(__file__).resolve().parents[1] / "run-pytest", "-q", "-rsf", "--tb=line"], cwd=directory,
                          env={**os.environ, "MERIDIAN_SKIP_MISSING": skip_missing}, stdout=subprocess.PIPE, text=True)


def test_only_missing_tools_are_skipped(tmp_path):
    result = run(tmp_path, CASES, "1")
    assert result.returncode == 1 and "2 failed, 4 skipped" in result.stdout and result.stdout.count("::test_fails_") == 2
    assert all(f"{name} is not installed" in result.stdout for name in ("absent.h", "absent-program", "absent_module"))


def test_a_file_that_lacks_a_module_is_skipped_only_on_request(tmp_path):
    result = run(tmp_path, "import absent_module", "1")
    assert result.returncode == 0 and "1 skipped" in result.stdout
    result = run(tmp_path, "import absent_module", "")
    assert result.returncode == 2 and "1 error" in result.stdout


def test_everything_is_skipped_if_conftest_lacks_a_module(tmp_path):
    (tmp_path / "conftest.py").write_text("import absent_module")
    result = run(tmp_path, CASES, "1")
    assert (result.returncode, result.stdout) == (77, "skipped: the Python module absent_module is not installed\n")
