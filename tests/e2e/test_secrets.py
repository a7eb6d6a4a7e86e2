# SPDX-License-Identifier: Apache-2.0
"""What nobody may read is in no word that our programs say: not in a log, whatever its level, not on the admin port, not
where a configuration is told to be wrong."""
import base64
import pathlib
import re
import subprocess

import pytest

from clients import curl, dig
from cluster import WWW, ZONE_NAME, Cluster
from one_edge import OneEdge
from program import run_tool
from wait import until

SECRET = "hunter2-hunter2-hunter2"
WRONG = "hunter3-hunter3-hunter3"
SIGNS = base64.b64encode(SECRET.encode()).decode()
COOKIES = "0123456789abcdef" * 2
PATHS = ("/", "/status", "/metrics", "/pools", "/explain", "/healthz")


def keys_of(folder: pathlib.Path) -> set[str]:
    """All that looks like a key in the files that hold them: what gossip is sealed with, who we are, certificates' keys."""
    files = [*folder.glob("keys/*"), *folder.glob("*/identity/key*"), *folder.glob("ca/*.key")]
    words = {word for path in files for word in re.findall(r"[0-9a-fA-F]{64}|[A-Za-z0-9+/=]{40,}", path.read_text())}
    assert len(words) > 5, files
    return words


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("secrets")
    cluster = Cluster(folder)
    cluster.add_region("eu-west", 1)
    cluster.add_gtm("gtm-1")
    (folder / "token").write_text(SECRET + "\n")
    (folder / "token").chmod(0o640)
    hashed = subprocess.run(["openssl", "passwd", "-apr1", SECRET], capture_output=True, text=True, check=True).stdout
    (folder / "users").write_text(f"zoe:{hashed}")
    for program in cluster.programs:
        program.config["log"]["level"] = "debug"
        program.config["admin"]["token_file"] = str(folder / "token")
        program.write_config()
    for name, text in (("tsig", SIGNS), ("cookies", COOKIES)):
        (folder / name).write_text(text + "\n")
        (folder / name).chmod(0o640)
    gtm = cluster.gtms["gtm-1"]
    gtm.config["dns"] |= {"cookie_secrets": str(folder / "cookies"),
                          "keys": [{"name": "transfer", "secret": str(folder / "tsig")}]}
    gtm.write_config()
    edge = cluster.edges["eu-west-1"]
    route = edge.config["services"][0]["routes"][0]
    route |= {"guards": ["staff"], "request_headers": {"set": {"X-Api-Key": SECRET}}}
    edge.config["guards"] = [{"name": "staff", "basic": {"users": str(folder / "users")}}]
    edge.config["access_log"] = {"file": str(folder / "access.log")}
    pool = edge.config["pools"][0]
    pool["sticky"] = {"cookie": "where", "secret": SECRET}
    pool["health_check"]["http"]["headers"] = {"Authorization": f"Bearer {SECRET}"}
    nowhere = f"http://zoe:{SECRET}@127.0.0.1:{cluster.ports.gossip}"
    edge.config["pools"].append(
        {"name": "listed", "discover": {"etcd": {"endpoints": [nowhere], "prefix": "/", "user": "zoe", "password": SECRET}}})
    edge.write_config()
    try:
        yield cluster.start()
    finally:
        cluster.stop()


def test_no_secret_is_said_by_who_uses_it(cluster):
    edge, url = "eu-west-1", f"http://{cluster.http('eu-west-1')}/?token={SECRET}"
    host = ("-H", f"Host: {WWW}", "-H", f"Cookie: session={SECRET}")
    until(lambda: curl(url, *host, "-u", f"zoe:{SECRET}").status == 200, "who knows the password comes in")
    assert curl(url, *host, "-u", f"zoe:{WRONG}").status == 401
    until(lambda: dig(cluster.dns("gtm-1"), WWW).status == "NOERROR", "it is resolved")
    for secret in (SIGNS, base64.b64encode(WRONG.encode()).decode()):
        dig(cluster.dns("gtm-1"), ZONE_NAME, "SOA", "+cookie", "-y", f"hmac-sha256:transfer:{secret}")
    until(lambda: cluster.edges[edge].says("pool=listed"), "a source that is not there is told of")

    pages = []
    for member in (edge, "gtm-1"):
        admin = f"http://{cluster.admin(member)}"
        assert curl(f"{admin}/drain?cancel=1", "-X", "POST", "-H", f"Authorization: Bearer {WRONG}").status == 403
        pages += [curl(admin + path, "-H", f"Authorization: Bearer {SECRET}").body for path in PATHS]
        pages.append(run_tool("meridianctl", "status", "--all", "--admin", f"unix:{cluster.folder / member / 'admin.sock'}"))
    for program in cluster.programs:
        assert program.stop() == 0, program.log()[-3000:]
    logs = [program.log() for program in cluster.programs] + [(cluster.folder / "access.log").read_text()]
    assert [" debug " in program.log() for program in cluster.programs] == [True] * len(cluster.programs), "all of them speak"

    secrets = {SECRET, WRONG, SIGNS, COOKIES, *(base64.b64encode(f"zoe:{word}".encode()).decode() for word in (SECRET, WRONG))}
    for secret in secrets | keys_of(cluster.folder):
        assert not [line for text in logs + pages for line in text.splitlines() if secret in line]


def test_a_wrong_configuration_is_told_without_them(tmp_path):
    edge = OneEdge(tmp_path, admin={"token_file": str(tmp_path / "token")})
    (tmp_path / "token").write_text(SECRET + "\n")
    assert "is world-readable" in run_tool("meridian-edge", "--check", edge.program.path)
    (tmp_path / "token").chmod(0o640)
    assert run_tool("meridian-edge", "--check", edge.program.path).endswith("is valid\n")

    pool, route = edge.program.config["pools"][0], edge.program.config["services"][0]["routes"][0]
    pool["health_check"] = {"http": {"path": "/", "headers": {"Authorization": f"Bearer {SECRET}\n\x01"}}}
    pool["sticky"] = {"cookie": "where", "secret": [SECRET]}
    pool["discover"] = {"etcd": {"endpoints": [f"https://zoe:{SECRET}@127.0.0.1:1/x"], "password": SECRET}}
    route["request_headers"] = {"set": {"Authorization": f"Basic ${SECRET}"}}
    edge.program.write_config()
    out = run_tool("meridian-edge", "--check", edge.program.path, status=78)
    assert "6 errors" in out and "***@127.0.0.1:1/x" in out and SECRET[:7] not in out, out
