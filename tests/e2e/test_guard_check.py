# SPDX-License-Identifier: Apache-2.0
"""`--check` names every guard setting, and every line in a guard's files, that would have no effect."""
import json
import pathlib
import re

import pytest

from program import run_tool

HASH = "$apr1$Xy3.salt$RRrjEEidKFbRmWBHzlRl71"
FILES = {
    "users": f"\ufeffalice:{HASH} \r\n",
    "truncated": f"alice:{HASH}\nbob:{HASH[:-1]}\n",
    "empty": "",
    "nul": f"alice:{HASH}\n\0bob:{HASH}\n",
    "colon": "a:0123456789abcdef:0123\n",
    "spaced": "my key:0123456789abcdef\n",
    "wrapped": "a" * 64 + "\n" + "b" * 24 + "\n",
    "set": json.dumps({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": "A" * 43}, {"kty": "RSA", "n": "AQAB", "e": "AQAB"}]}),
}
URL = {"keys_url": "https://login.example/keys"}
NET = {"clients": ["192.0.2.0/24"]}


def access(**rule) -> dict:
    return {"access": [{"name": "rule"} | rule, {"name": "rest"}]}


def limit(**rule) -> dict:
    return {"limits": [{"name": "rule"} | rule]}


# A guard, and the words of its warning; None: it has none.
ROWS = [
    (access(**NET, action="tarpit", tarpit_delay="1500ms"), None),
    (access(**NET, tarpit_delay="7s"), "`tarpit_delay` has no effect without `action: tarpit`"),
    (access(**NET, tarpit_max_clients=5), "`tarpit_max_clients` has no effect"),
    (access(headers=[{"name": "User-Agent", "value": "*curl*"}], action="allow"), "not a wildcard"),
    (access(headers=[{"name": "Accept", "value": "*/*"}]), None),
    (access(), "never reached"),
    (access(dry_run=True), None),
    (access(certificate={}), "no listener asks clients for a certificate"),
    (access(certificate={"subjects": ["/O=Example/CN=alice"]}, action="allow"), "can never match"),
    (access(certificate={"subjects": ["CN=alice, O=Example"]}, action="allow"), "can never match"),
    (access(certificate={"issuers": ["CN=*,O=*"]}, action="allow"), "only the first *"),
    (limit(key="$client_address", rate="1/s", burst=5, delay_after=2, status=503), None),
    (limit(bandwidth="1MiB", status=503), "`status` has no effect"),
    (limit(bandwidth="1MiB", ratelimit_headers="always"), "`ratelimit_headers` has no effect"),
    (limit(bandwidth="1MiB", max_keys=5), "`max_keys` has no effect"),
    (limit(key="all", rate="1/s", delay_after=0), "no request is ever delayed"),
    (limit(key="all", rate="1/s", scope="region"), "needs a `cluster`"),
    (limit(key="$user", rate="1/s") | {"jwt": URL}, None),
    ({"basic": {"users": "users"}}, None),
    ({"basic": {"users": "truncated"}}, "truncated: line 2: the hash is truncated"),
    ({"basic": {"users": "empty"}}, "has no entries"),
    ({"basic": {"users": "nul"}}, "after the NUL byte"),
    ({"basic": {"users": "users"}, "jwt": URL}, "no request can pass"),
    ({"basic": {"users": "users"}, "jwt": URL | {"header": "X-Token"}}, None),
    ({"jwt": {"keys": "set"}}, "key 2 of the set cannot verify tokens"),
    ({"jwt": {"keys": "set", "keys_refresh": "1m"}}, "`keys_refresh` has no effect"),
    ({"jwt": {"keys": "set", "keys_ca": "set"}}, "`keys_ca` has no effect"),
    ({"jwt": {"keys": "wrapped", "algorithm": "HS256"}}, "form one secret"),
    ({"jwt": URL | {"keys_ca": "missing"}}, "missing or unreadable"),
    ({"jwt": {"keys_url": "https://login.example/.well-known/openid-configuration"}}, "jwks_uri"),
    ({"jwt": URL | {"claims": {"email": "*@a.example"}}}, "not a wildcard"),
    ({"jwt": URL | {"claims": {"$.realm_access.roles": "admin"}}}, "a literal claim name"),
    ({"jwt": URL | {"claims": {"realm_access.roles[0]": "admin"}}}, "a literal claim name"),
    ({"jwt": URL | {"claims": {"exp": "*", "scope": "orders:*", "https://a.example/roles": "admin"}}}, None),
    ({"jwt": URL | {"cookie": "a=b"}}, "no cookie can be named"),
    ({"jwt": URL | {"query": "?token"}}, "no query parameter can be named"),
    ({"signed_url": {"keys": "colon"}}, "line 1: the secret ends at the second colon"),
    ({"signed_url": {"keys": "spaced"}}, "line 1: the key ID cannot appear in a URL"),
    ({"forward_auth": {"pool": "app", "path": "/verify?u=$url_encoded", "sign_in": "/login"}}, None),
    ({"forward_auth": {"pool": "app", "path": "/verify?u=$request_uri"}}, "use $target"),
    ({"forward_auth": {"pool": "app", "path": "/$metadata"}}, "sent as literal text"),
]
WAF = {"core_rules": False, "rules": ["rules"]}
WAF_ROWS = [
    ({"waf": WAF}, None),
    ({"waf": WAF | {"paranoia": 2}}, "`paranoia` has no effect without `core_rules`"),
    ({"waf": WAF | {"threshold": 9}}, "`threshold` has no effect"),
    ({"waf": WAF | {"audit_log": "missing/waf.log"}}, "does not exist"),
]


def warnings_by_guard(directory, guards: list[dict], on_listener: bool = False, **sections: dict) -> list[str]:
    """Guard i is on line i + 2 of the file."""
    for name, text in (FILES | {"rules": 'SecRule ARGS "@rx x" "id:1,phase:2,deny"\n'}).items():
        (directory / name).write_bytes(text.encode())
        (directory / name).chmod(0o600)
    names = [f"g{i}" for i in range(len(guards))]
    routes = [{"path": {"exact": f"/{name}"}, "guards": [] if on_listener else [name], "proxy": {"pool": "app"}} for name in names]
    rest = {"node": {"name": "e", "region": "r"},
            "listeners": [{"name": "http", "address": "127.0.0.1:8080", "guards": names if on_listener else []}],
            "pools": [{"name": "app", "origins": [{"address": "127.0.0.1:81"}]}],
            "maps": [{"name": "tier", "from": "$user", "exact": {"alice": "gold"}}],
            "services": [{"name": "web", "hosts": ["*"], "routes": routes}]} | sections
    lines = ["guards:", *(f"  - {json.dumps({'name': name} | guard)}" for name, guard in zip(names, guards)),
             *(f"{key}: {json.dumps(value)}" for key, value in rest.items())]
    (directory / "edge.yaml").write_text("\n".join(lines) + "\n")
    text = run_tool("meridian-edge", "--check", directory / "edge.yaml")
    return ["\n".join(re.findall(rf"edge\.yaml:{i + 2}:\d+: warning: (.*)", text)) for i in range(len(guards))]


@pytest.mark.parametrize("rows", [ROWS, WAF_ROWS], ids=["guards", "waf"])
def test_what_has_no_effect_is_named(tmp_path, rows):
    found = warnings_by_guard(tmp_path, [guard for guard, _ in rows])
    assert [(guard, text) for (guard, words), text in zip(rows, found) if (words not in text if words else text)] == []


def test_a_listener_cannot_tarpit(tmp_path):
    assert "cannot tarpit" in warnings_by_guard(tmp_path, [access(**NET, action="tarpit")], on_listener=True)[0]


def test_a_code_that_no_country_has_is_named(tmp_path):
    database = pathlib.Path(__file__).parents[2] / "deploy/geo/country.mmdb"
    good, bad = warnings_by_guard(tmp_path, [access(countries=["GB", "XK", "ZZ"]), access(countries=["UK"], action="allow")],
                                  geography={"database": str(database)})
    assert good == "" and "the United Kingdom is GB" in bad
