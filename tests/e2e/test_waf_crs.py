# SPDX-License-Identifier: Apache-2.0
"""`paranoia`, `threshold` and the built-in rules with CRS 3.3 and 4. The rule sets here are a few rules with the file
names and variable names of each version."""
import copy
import pathlib

import pytest

from need import need_waf
from one_edge import HOST, OneEdge
from program import run_tool
from wait import until

NAMES = {"3.3.7": ("paranoia_level", "executing_paranoia_level", "anomaly_score_pl"),
         "4.1.0": ("blocking_paranoia_level", "detection_paranoia_level", "inbound_anomaly_score_pl")}
OPTIONS = {"default": {}, "paranoid": {"paranoia": 2}, "tolerant": {"threshold": 10}}


def write_crs(directory: pathlib.Path, version: str, names: tuple) -> None:
    blocking, detection, score = names
    files = {
        "crs-setup.conf": f'SecAction "id:900990,phase:1,pass,nolog,setvar:tx.{detection}=1,'
                          f'setvar:tx.crs_setup_version={version.replace(".", "")}"',
        "rules/REQUEST-901-INITIALIZATION.conf": f"""SecComponentSignature "OWASP_CRS/{version}"
SecRule &TX:{blocking} "@eq 0" "id:901001,phase:1,pass,nolog,setvar:tx.{blocking}=1"
SecRule &TX:inbound_anomaly_score_threshold "@eq 0" "id:901002,phase:1,pass,nolog,setvar:tx.inbound_anomaly_score_threshold=5"
SecAction "id:901003,phase:1,pass,nolog,setvar:tx.critical_anomaly_score=5,setvar:tx.{score}1=0,setvar:tx.{score}2=0"
SecRule TX:{detection} "@lt %{{tx.{blocking}}}" "id:901004,phase:1,deny,status:500\"""",
        "rules/words.data": "level-one",
        "rules/REQUEST-930-WORDS.conf": f"""
SecRule ARGS|REQUEST_HEADERS "@pmFromFile words.data" "id:930001,phase:2,pass,log,setvar:tx.{score}1=+5,\\
msg:'word',logdata:'Matched Data: x found within %{{MATCHED_VAR_NAME}}: %{{MATCHED_VAR}}'"
SecRule ARGS "@rx level-two" "id:930002,phase:2,pass,setvar:tx.{score}2=+5"
SecRule ARGS "@rx removed" "id:930003,phase:2,deny\"""",
        "rules/REQUEST-949-BLOCKING-EVALUATION.conf": f"""
SecAction "id:949001,phase:2,pass,nolog,setvar:tx.total=%{{tx.{score}1}}"
SecRule TX:{blocking} "@ge 2" "id:949002,phase:2,pass,nolog,setvar:tx.total=+%{{tx.{score}2}}"
SecRule TX:total "@ge %{{tx.inbound_anomaly_score_threshold}}" "id:949110,phase:2,deny\"""",
        "rules/RESPONSE-999-EXCLUSION-RULES-AFTER-CRS.conf": "\ufeffSecRuleRemoveById 930003",
        "plugins/own-before.conf": f'SecRule ARGS "@rx plugin" "id:9500001,phase:2,pass,setvar:tx.{score}1=+5"',
    }
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(text.encode() + b"\n")


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    guards = [{"name": f"v{version[0]}-{name}", "waf": {"crs_directory": version + "/rules" * (name == "default")} | options}
              for version in NAMES for name, options in OPTIONS.items()]
    edge = OneEdge(tmp_path_factory.mktemp("crs"), [{"path": {"prefix": "/"}, "proxy": {"pool": "app"}}] + [
        {"path": {"exact": "/" + guard["name"]}, "proxy": {"pool": "app"}, "guards": [guard["name"]]} for guard in guards])
    for version, names in NAMES.items():
        write_crs(edge.program.folder / version, version, names)
    guards[0]["waf"]["audit_log"] = "audit.log"
    edge.program.config["guards"] = guards + [
        {"name": "unused", "jwt": {"keys_url": f"http://{edge.origin.address}/keys", "header": "X-Assertion"}}]
    edge.program.write_config()
    need_waf(edge)
    yield edge.start()
    edge.stop()


def status(edge: OneEdge, target: str, header: str = "") -> int:
    return int(edge.ask(f"GET {target} HTTP/1.1\r\n{header}Connection: close\r\n".encode() + HOST + b"\r\n").split(b" ")[1])


@pytest.mark.parametrize("version", ["v3", "v4"])
@pytest.mark.parametrize("value, refused_by", [
    ("shoes", []), ("level-one", ["default", "paranoid"]), ("level-two", ["paranoid"]), ("removed", []),
    ("%24%7Bjndi:x%7D", list(OPTIONS)), ("plugin", ["default", "paranoid"]), ("plugin+level-one", list(OPTIONS))])
def test_the_settings_take_effect(edge, version, value, refused_by):
    assert {name: status(edge, f"/{version}-{name}?q={value}") for name in OPTIONS} == \
        {name: 403 if name in refused_by else 200 for name in OPTIONS}


def test_the_audit_log_masks_a_token_header(edge):
    log = edge.program.folder / "audit.log"
    assert status(edge, "/v3-default", "X-Assertion: level-one.hunter2\r\n") == 403
    until(lambda: log.exists() and "X-Assertion" in log.read_text(), "the record is written")
    assert "hunter2" not in log.read_text()


def check(edge: OneEdge, wafs: list[dict], exit_status: int) -> str:
    config = edge.program.config
    before = copy.deepcopy(config["guards"])
    for guard, waf in zip(config["guards"], wafs):
        guard["waf"] = waf
    edge.program.write_config()
    config["guards"] = before
    return run_tool("meridian-edge", "--check", edge.program.path, status=exit_status)


def test_check_names_what_the_crs_would_ignore(edge):
    assert "CRS" not in check(edge, [], 0)
    write_crs(edge.program.folder / "5.0.0", "5.0.0", NAMES["4.1.0"])
    (edge.program.folder / "own.conf").write_text('# setvar:tx.paranoia_level=2\nSecRule RESPONSE_BODY "@rx x" "id:2,phase:4,deny"\n')
    text = check(edge, [{"crs_directory": "5.0.0"}, {"crs_directory": "4.1.0", "crs_setup": "3.3.7/crs-setup.conf"},
                        {"crs_directory": "4.1.0", "rules": ["own.conf"], "exclude": [930002, 932100, 8500020]}], 0)
    for warning in ['the CRS version "5.0.0" is not supported', "crs-setup.conf: line 1: this setup file is not for CRS 4",
                    "own.conf: line 2: rules in phases 3 to 5", "no loaded rule has the id 932100"]:
        assert warning in text
    assert text.count("no loaded rule") == 1 and "own.conf: line 1" not in text


@pytest.mark.parametrize("key, variable, error", [
    ("settings", "anomaly_score_pl1=+5", "CRS 4 ignores tx.anomaly_score_plN; set tx.inbound_anomaly_score_plN"),
    ("settings", "paranoia_level=2", "CRS 4 ignores tx.paranoia_level"),
    ("rules", "inbound_anomaly_score_pl1=+5", "this anomaly score is added after")])
def test_a_rule_that_cannot_refuse_is_an_error(edge, key, variable, error):
    (edge.program.folder / "own.conf").write_text(f'SecRule ARGS "@rx drop table" "id:1,phase:2,pass,setvar:tx.{variable}"\n')
    assert f"own.conf: line 1: {error}" in check(edge, [{"crs_directory": "4.1.0", key: ["own.conf"]}], 78)


@pytest.mark.parametrize("actions", ["phase:2,deny,setvar:tx.inbound_anomaly_score_pl1=+5", "pass,setvar:tx.inbound_anomaly_score_pl1=+5",
                                     "phase:2,pass,setvar:tx.mine=%{tx.inbound_anomaly_score_pl1}"])
def test_a_rule_that_works_is_no_error(edge, actions):
    (edge.program.folder / "own.conf").write_text(f'SecRule ARGS "@rx x" "id:1,{actions}"\n')
    assert "error" not in check(edge, [{"crs_directory": "4.1.0", "rules": ["own.conf"]}], 0)


def test_a_wrong_path_is_an_error(edge):
    text = check(edge, [{"crs_directory": "."}, {"crs_directory": "4.1.0", "crs_setup": "missing.conf"}], 78)
    assert "point crs_directory at an unpacked CRS release" in text and "copy crs-setup.conf.example" in text


@pytest.mark.parametrize("text, listed, error", [
    ('SecRule ARGS "@rx evil" "id:1,phase:2,deny"', "crs/rules/RESPONSE-999-EXCLUSION-RULES-AFTER-CRS.conf", "is duplicated"),
    ('SecRule ARGS "@rx other" "id:1,phase:2,deny"', "own.conf", "is duplicated"),
    ("SecGuardianLog x", "own.conf", "AFTER-CRS.conf")], ids=["listed too", "same ID", "invalid"])
def test_a_faulty_exclusion_file_is_an_error(tmp_path, text, listed, error):
    edge = OneEdge(tmp_path, [{"path": {"prefix": "/"}, "proxy": {"pool": "app"}, "guards": ["waf"]}])
    directory = edge.program.folder
    write_crs(directory / "crs", "3.3.7", NAMES["3.3.7"])
    (directory / "crs/rules/RESPONSE-999-EXCLUSION-RULES-AFTER-CRS.conf").write_text(text + "\n")
    (directory / "own.conf").write_text('SecRule ARGS "@rx evil" "id:1,phase:2,deny"\n')
    edge.program.config["guards"] = [{"name": "waf"}]
    assert error in check(edge, [{"crs_directory": "crs", "rules": [listed]}], 78)
    edge.stop()
