# SPDX-License-Identifier: Apache-2.0
"""What `config show` hides of a URL appears in no other output."""
import pytest

from clients import admin_get, curl
from cluster import WWW
from ports import free_port
from program import run_tool
from wait import until

SECRET = "s3cr3t"


@pytest.mark.parametrize("log_format", ["text", "json"])
def test_no_output_has_the_secret_of_a_failing_url(empty_cluster, log_format):
    site, server = empty_cluster, f"127.0.0.1:{free_port()}"
    site.add_region("eu-west", 1)
    gtm, edge = site.add_gtm("gtm-1"), site.edges["eu-west-1"]
    gtm.config["dns"]["zones"][0]["steer"].append({"name": f"cdn.{WWW}", "endpoints": {"eu-west": [
        {"address": "127.0.0.1", "probe": {"scheme": "http", "port": free_port(), "path": f"/health?key={SECRET}"}}]}})
    edge.config["listeners"][1]["tls"]["certificates"].append({"acme": "web"})
    edge.config["pools"][0]["health_check"]["http"]["path"] = f"/health?key={SECRET}"
    edge.config["pools"] += [
        {"name": "keys", "discover": {"etcd": {"endpoints": [f"http://user:{SECRET}@{server}"], "prefix": "/app/"}}},
        {"name": "auth", "origins": [server], "health_check": {"http": {"path": f"/?key={SECRET}"}}}]
    edge.config["services"][0]["routes"][:0] = [
        {"path": {"prefix": f"/{name}"}, "guards": [name], "proxy": {"pool": "keys"}} for name in ("jwt", "ask")]
    edge.config.update(
        state_directory=str(edge.folder),
        tracing={"endpoint": f"http://{server}/v1/traces?key={SECRET}", "one_in": 1},
        guards=[{"name": "jwt", "jwt": {"keys_url": f"https://user:{SECRET}@{server}/jwks?a=1&key={SECRET}{'x' * 2000}{SECRET}"}},
                {"name": "ask", "forward_auth": {"pool": "auth", "path": f"/auth?key={SECRET}"}}],
        acme={"directory": f"https://{server}/dir?key={SECRET}", "agree_to_terms": True, "propagation_delay": "100ms",
              "certificates": [{"name": "web", "hosts": ["acme.test"]}]})
    for program in site.programs:
        program.config["log"] = {"level": "debug", "format": log_format}
        program.write_config()
    site.start()
    for path in "/jwt", "/ask":
        curl(f"http://{site.http(edge.name)}{path}", "-H", f"Host: {WWW}")
    named = [f"{server}/v1/traces?***", f"***@{server}/jwks?***", f"{server}/dir?***", f"{server}/dir\")", f"{server}/v3/kv/range"]
    for url in named:
        until(lambda: url in site.ctl("gtm-1", "status"), f"status names {url}", 90, 1)

    for program in site.programs:
        outputs = [program.log(), run_tool(program.program, "--check", program.path)]
        outputs += [admin_get(site.admin(program.name), path) for path in ("/status", "/overview", "/metrics")]
        outputs += [site.ctl(program.name, *words.split()) for words in ("config show", "events --all", "status --all --json")]
        outputs += [path.read_text() for path in program.folder.glob("acme/*.json")]
        assert not [line for output in outputs for line in output.splitlines() if SECRET in line]


@pytest.mark.parametrize("url", [f"https://a.test/x?key={SECRET}", f"https://u:{SECRET}@a.test/x", f"ftp://a.test?{SECRET}",
                                 f"a.test/x?key={SECRET}", f"u:{SECRET}@a.test"])
def test_no_configuration_error_has_the_secret(empty_cluster, url):
    empty_cluster.add_region("eu-west", 1)
    edge = empty_cluster.edges["eu-west-1"]
    edge.config["pools"] += [{"name": "keys", "discover": {"etcd": {"endpoints": [url], "prefix": "/app/"}}},
                             {"name": "pods", "discover": {"kubernetes": {"service": "app", "server": url}}},
                             {"name": "bad", "origins": ["127.0.0.1:1"], "health_check": {"http": {"path": url}}}]
    edge.config.update(tracing={"endpoint": url}, acme={"directory": url, "certificates": []},
                       guards=[{"name": "jwt", "jwt": {"keys_url": url}},
                               {"name": "ask", "forward_auth": {"pool": "app", "path": f"/$nothing?key={SECRET}"}}])
    edge.write_config()
    assert SECRET not in run_tool("meridian-edge", "--check", edge.path, status=78)


def test_no_error_about_a_misplaced_url_has_the_secret(empty_cluster):
    empty_cluster.add_region("eu-west", 1)
    edge, url = empty_cluster.edges["eu-west-1"], f"https://a.test/x?key={SECRET}"
    edge.config["pools"] += [{"name": "keys", "discover": {"etcd": {"endpoints": url, "prefix": "/app/"}}},
                             {"name": "bad", "origins": ["127.0.0.1:1"], "health_check": {"http": f"/x?key={SECRET}"}}]
    edge.config.update(tracing=url, acme=url, guards=[{"name": "jwt", "jwt": url}])
    edge.write_config()
    assert SECRET not in run_tool("meridian-edge", "--check", edge.path, status=78)
