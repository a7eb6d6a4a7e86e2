# SPDX-License-Identifier: Apache-2.0
"""A failing dependency is listed only while the configuration has it."""
import copy
import json
import signal
import socket

from clients import admin_get, curl
from cluster import WWW
from pki import Pki
from ports import free_port
from wait import until


def test_a_reload_clears_the_lines_while_a_request_keeps_the_old_configuration(empty_cluster):
    site, server = empty_cluster, f"127.0.0.1:{free_port()}"
    site.add_region("eu-west", 1)
    site.add_gtm("gtm-1")
    edge = site.edges["eu-west-1"]
    with socket.create_server(("127.0.0.1", 0)) as silent:
        edge.config["state_directory"] = str(edge.folder)
        edge.config["pools"].append({"name": "silent", "origins": [f"127.0.0.1:{silent.getsockname()[1]}"]})
        edge.config["services"][0]["routes"].insert(0, {"path": "/silent", "proxy": {"pool": "silent"}})
        plain = copy.deepcopy(edge.config)
        edge.config["listeners"][1]["tls"]["certificates"] += [
            {"acme": "web"}, Pki(site.folder / "pki").issue("ocsp", "ocsp.test", ocsp=f"http://{server}/")]
        edge.config["pools"].append({"name": "named", "origins": ["origin.test:80"]})
        edge.config["services"][0]["routes"].insert(0, {"path": "/jwt", "guards": ["jwt"], "proxy": {"pool": "named"}})
        edge.config.update(
            resolver={"servers": [server]}, tracing={"endpoint": f"http://{server}/v1/traces", "one_in": 1},
            access_log=[{"syslog": {"server": server, "transport": "tcp"}}],
            guards=[{"name": "jwt", "jwt": {"keys_url": f"http://{server}/jwks"}}],
            acme={"directory": f"https://{server}/dir", "agree_to_terms": True, "propagation_delay": "100ms",
                  "certificates": [{"name": "web", "hosts": ["acme.test"]}]})
        edge.write_config()
        site.start()

        def listed():
            curl(f"http://{site.http(edge.name)}/", "-H", f"Host: {WWW}")
            problems = json.loads(admin_get(site.admin(edge.name), "/overview"))["problems"]
            return {" ".join(each["text"].split()[:2]): each["severity"] for each in problems if each["kind"] == "dependency"}

        def lists(expected):
            assert listed() == expected
            return True

        # A responder that was never reachable is normal on a host without internet access.
        until(lambda: lists({"ACME CA": "warning", "DNS resolver": "warning", "JWT keys": "warning", "The syslog": "warning",
                             "OCSP responder": "info", "Trace collector": "info"}), "all are listed", 90, 0.5)
        host, port = site.http(edge.name).split(":")
        with socket.create_connection((host, int(port))) as client:
            client.sendall(f"GET /silent HTTP/1.1\r\nHost: {WWW}\r\n\r\n".encode())
            silent.settimeout(60)
            with silent.accept()[0]:
                edge.config = plain
                edge.write_config()
                edge.signal(signal.SIGHUP)
                until(lambda: lists({}), "none is listed", 45, 0.5)
