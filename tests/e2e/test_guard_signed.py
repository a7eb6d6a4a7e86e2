# SPDX-License-Identifier: Apache-2.0
"""A guard takes signed URLs alone. They are signed as docs/guides/proxy/authentication.md says: by a shell and openssl."""
import subprocess
import time

import pytest

from clients import curl
from cluster import WWW
from one_edge import OneEdge
from program import run_tool
from wait import until

SECRETS = {"old": "a secret of last month", "new": "a secret of this month"}
SIGN = r"""
printf '%s\n%s\n%s' "$1" "$2" "$3" | openssl dgst -sha256 -hmac "$4" -binary | basenc --base64url | tr -d '='
"""


@pytest.fixture(scope="module")
def edge(transport, tmp_path_factory):
    proxy = {"pool": "app"}
    edge = OneEdge(tmp_path_factory.mktemp("signed"), [
        {"path": {"prefix": "/"}, "proxy": proxy},
        {"path": {"prefix": "/videos/"}, "proxy": proxy, "guards": ["videos"]},
        {"path": {"prefix": "/pages/"}, "proxy": proxy, "guards": ["pages"]},
    ], access_log={"template": "$target $status $reason $guard"})
    write_keys(edge, SECRETS)
    edge.program.config["guards"] = [
        {"name": "videos", "signed_url": {"keys": "keys"}},
        {"name": "pages", "signed_url": {"keys": "keys", "parameters": ["page"]}},
    ]
    edge.program.write_config()
    edge.over(transport).start()
    yield edge
    edge.stop()


def write_keys(edge: OneEdge, secrets: dict[str, str]) -> None:
    (edge.program.folder / "keys").write_text("".join(f"{key}:{secret}\n" for key, secret in secrets.items()))


def sign(target: str, key: str = "new", lasts_s: int = 3600, host: str = WWW, secret: str | None = None) -> str:
    expires = str(int(time.time()) + lasts_s)
    code = subprocess.run(["bash", "-c", SIGN, "sign", host, target, expires, secret or SECRETS[key]],
                          capture_output=True, text=True, check=True).stdout.strip()
    return f"{target}{'&' if '?' in target else '?'}expires={expires}&key_id={key}&signature={code}"


def status(edge: OneEdge, target: str) -> int:
    return curl(f"{edge.url}{target}", "-H", f"Host: {WWW}", "--path-as-is").status


def test_a_signed_url_passes_until_it_expires(edge):
    assert status(edge, sign("/videos/1.mp4")) == 200
    assert status(edge, sign("/videos/1.mp4?quality=high&a", "old")) == 200
    assert status(edge, sign("/videos/late.mp4", lasts_s=-1)) == 410
    assert [seen.line for seen in edge.origin.requests("/videos/1.mp4")] == \
        ["GET /videos/1.mp4 HTTP/1.1", "GET /videos/1.mp4?quality=high&a HTTP/1.1"]
    assert "/videos/late.mp4 410 guard-expired videos/signed-url" in edge.log_line("late.mp4")
    assert not any("signature=" in line for line in edge.access_log())


def test_whatever_was_changed_does_not_pass(edge):
    good = sign("/videos/2.mp4?quality=high")
    for bad in ("/videos/2.mp4", good.replace("2.mp4", "3.mp4"), good.replace("high", "low"), good + "&more=1",
                good.replace("expires=1", "expires=2"), good.replace("expires=", "expires=0"), good.replace("=new", "=old"),
                good.replace("=new", "=none"), good[:-1], good + "A", good + "&expires=9999999999",
                good.replace("signature=", "signature="+ "A" * 5000), good.split("&key_id")[0], "/videos/?signature=",
                sign("/videos/2.mp4", host="www.example.org"), sign("/videos/2.mp4", secret="another secret, as long"),
                good.replace("/videos/", "/videos/./"), good.replace("2.mp4", "%32.mp4")):
        assert status(edge, bad) == 403, bad
    assert not edge.origin.requests("/videos/2.mp4")


def test_parameters_that_are_not_signed_are_free(edge):
    good = sign("/pages/a?page=2")
    assert status(edge, good + "&colour=red") == 200
    for bad in good.replace("page=2", "page=3"), good + "&page=3", good + "&%70age=3", good + "&page%5b%5d=3", good + "&a;page=3":
        assert status(edge, bad) == 403, bad


def test_a_key_that_is_taken_away_opens_nothing(edge):
    url = sign("/videos/old.mp4", "old")
    assert status(edge, url) == 200
    write_keys(edge, {"new": SECRETS["new"]})
    until(lambda: status(edge, url) == 403, "the old key is forgotten")
    assert status(edge, sign("/videos/new.mp4")) == 200
    write_keys(edge, SECRETS)
    until(lambda: status(edge, url) == 200, "the old key is back")


def test_keys_that_everybody_may_read_are_told_of(edge):
    (edge.program.folder / "keys").chmod(0o644)
    assert "keys is world-readable" in run_tool("meridian-edge", "--check", edge.program.path)
    (edge.program.folder / "keys").chmod(0o640)
    assert run_tool("meridian-edge", "--check", edge.program.path).endswith("is valid\n")
