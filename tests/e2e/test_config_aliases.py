# SPDX-License-Identifier: Apache-2.0
"""A key's standard name and its former name mean the same."""
import copy
import json
import re

import pytest

from change_site import Member
from program import run_tool
from wait import until


def aliases(program):
    """The path to each key that has a former name, and that name."""
    reference = run_tool(f"meridian-{program}", "--print-config-help")
    tables = dict(re.findall(r"^#+ (.+)\n((?:(?!#).*\n)*)", reference, re.M))

    def walk(title, path):
        for name, kind, description in re.findall(r"^\| `(\w+)` \| (.*?) \|.*?\| (.*) \|$", tables[title], re.M):
            if former := re.search(r"Former name: `(\w+)`", description):
                yield path, name, former[1]
            if section := re.fullmatch(r"(?:list of )?\[`(.+)`\]\(.*\)", kind):
                yield from walk(section[1], [*path, name])
    return list(walk(next(iter(tables)), []))


@pytest.mark.parametrize("program", ["edge", "gtm"])
def test_both_names_set_the_same_key(program, tmp_path):
    found = aliases(program)
    assert ([], "state_directory", "state_folder") in found
    document = {}
    for path, name, former in found:
        section = document
        for part in path:
            section = section.setdefault(part, {})
        section.setdefault(name, {})
        section[former] = {}
    (tmp_path / "both.yaml").write_text(json.dumps(document, indent=1))
    errors = run_tool(f"meridian-{program}", "--check", tmp_path / "both.yaml", status=78)
    assert "unknown key" not in errors
    assert sorted(re.findall(r'"(\w+)" is given twice', errors)) == sorted(name for _, name, _ in found)


def test_a_misspelt_former_name_gets_the_standard_name(tmp_path):
    (tmp_path / "edge.yaml").write_text("state_foldr: state\n")
    assert 'did you mean "state_directory"' in run_tool("meridian-edge", "--check", tmp_path / "edge.yaml", status=78)


@pytest.mark.parametrize("program", ["edge", "gtm"])
def test_renaming_a_key_changes_nothing_and_json_keeps_the_former_name(program, tmp_path):
    member = Member(tmp_path, program)
    member.config["state_folder"] = str(tmp_path)
    member.program.write_config()
    try:
        member.program.start()
        assert "state_" not in run_tool(f"meridian-{program}", "--check", member.program.path)
        renamed = member.draft(member.text().replace("state_folder", "state_directory"))
        assert member.tool("diff", renamed) == ""
        member.tool("apply", renamed)
        assert f'"state_folder": "{tmp_path}"' in json.dumps(json.loads(member.tool("show", "--json")))
    finally:
        member.program.stop()
        member.cluster.stop()


def test_text_output_has_the_standard_names(tmp_path):
    member = Member(tmp_path, "edge")
    try:
        member.program.start()
        pool = member.config["pools"][0]
        pool["panic_below"] = 10
        member.config["pools"].append({**copy.deepcopy(pool), "name": "panic_below.x"})
        member.config["state_folder"] = str(tmp_path)
        member.program.write_config()
        as_json = member.tool("diff", "--json", status=2)
        assert "state_folder" in as_json and "state_directory" not in as_json
        for text in member.tool("diff", status=2), member.tool("apply"), member.tool("show"):
            assert text.count("panic_threshold: 10") == 2 and "panic_below.x" in text
            assert "binary upgrade: state_directory" in text and "state_folder" not in text
        until(lambda: member.program.says("the change of state_directory needs"), "the log has the standard name")
        assert member.program.says("config.restart-needed key=state_folder")
        changed, = (line for line in member.program.log().splitlines() if "config.changed" in line)
        assert "panic_threshold" in changed and "state_directory" in changed and "state_folder" not in changed
    finally:
        member.program.stop()
        member.cluster.stop()
