# SPDX-License-Identifier: Apache-2.0
"""All logs hide the same secrets, and truncate addresses together."""
import json

import pytest

from clients import curl
from cluster import WWW
from need import need_waf
from one_edge import OneEdge
from program import run_tool
from wait import until

SECRETS = ["new_password", "private_token", "accessToken", "user%5Bpassword%5D", "otp", "key", "code", "pw", "token",
           "payeeIban", "myssn"]
HARMLESS = ["keyword", "author", "country_code"]
RULE = ('SecRule ARGS|REQUEST_HEADERS:X-Forwarded-For "@rx value|192" "id:1,phase:2,log,pass,msg:\'from %{REMOTE_ADDR}\','
        'logdata:\'%{MATCHED_VAR}\'"\n')


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    edge = OneEdge(tmp_path_factory.mktemp("redaction"))
    (edge.program.folder / "own.conf").write_text(RULE)
    config = edge.program.config
    config["access_log"] = [{"file": "first.log", "secrets": ["iban"]}, {"file": "second.log"},
                            {"file": "full.log", "truncate_addresses": False}]
    config["guards"] = [{"name": "site", "waf": {"core_rules": False, "rules": ["own.conf"], "audit_log": "audit.log",
                                                 "masked": ["ssn"]}}]
    config["services"][0]["guards"] = ["site"]
    config["purge"] = {"allow": ["127.0.0.0/8"]}
    edge.program.write_config()
    need_waf(edge)
    yield edge.start()
    edge.stop()


def logged(edge, path: str, query: str, *options: str) -> dict[str, str]:
    """Sends a request, and returns its line in each log."""
    def line(name: str) -> str | None:
        file = edge.program.folder / f"{name}.log"
        return next((line for line in file.read_text().splitlines() if path in line), None) if file.exists() else None

    assert curl(f"{edge.url}{path}?{query}", "-H", f"Host: {WWW}", *options).status == 200
    return {name: until(lambda: line(name), f"{name}.log has {path}") for name in ("first", "second", "full", "audit")}


def test_every_log_hides_the_secrets_and_shows_the_rest(edge):
    query = "&".join([f"{name}=hidden-value" for name in SECRETS] + [f"{name}=shown-value" for name in HARMLESS])
    lines = logged(edge, "/names", query, "-e", "https://a.example/login?next=%2Freset%3FresetCode%3Dhidden")
    assert [name for name, line in lines.items() if "hidden" in line] == []
    assert all(f"{name}=shown-value" in lines["second"] for name in HARMLESS)


def test_a_purge_is_logged_without_its_secrets(edge):
    assert curl(f"{edge.url}/purged?token=hidden&iban=hidden&page=2", "-X", "PURGE", "-H", f"Host: {WWW}").status == 200
    until(lambda: edge.program.says("/purged?token=***&iban=***&page=2"), "the process log has the purge")
    for url in f"//{WWW}/plain", f"//{WWW}/admin?iban=hidden":
        run_tool("meridianctl", "purge", url, "--here", "--admin", "unix:" + edge.program.config["admin"]["socket"])
    until(lambda: edge.program.log().count("admin.change") == 2, "the process log has both changes")
    assert "hidden" not in edge.program.log()
    assert any("admin.change" in line and "plain" in line for line in edge.program.log().splitlines())


@pytest.mark.parametrize("name", SECRETS + HARMLESS)
def test_the_audit_log_has_the_same_names(edge, name):
    match, = json.loads(logged(edge, f"/audit/{(SECRETS + HARMLESS).index(name)}/", f"{name}=value")["audit"])["matches"]
    assert match["found"] == ("value" if name in HARMLESS else "***")


@pytest.mark.parametrize("where", ["log", "access_log"])
def test_one_setting_truncates_addresses_everywhere(edge, where):
    config = edge.program.config
    section = config.setdefault("log", {}) if where == "log" else config["access_log"][0]
    section["truncate_addresses"] = True
    edge.reload()
    del section["truncate_addresses"]
    lines = logged(edge, f"/addresses/{where}", "q=value", "-H", "X-Forwarded-For: 192.0.2.7")
    assert lines.pop("full").startswith("127.0.0.1 ")
    for line in lines.values():
        assert "127.0.0.0" in line and "192.0.2.7" not in line, line
    assert lines["second"].startswith("127.0.0.0 ") and "127.0.0.1" not in lines["audit"]
