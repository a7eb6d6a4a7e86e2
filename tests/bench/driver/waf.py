# SPDX-License-Identifier: Apache-2.0
"""Requests through the WAF, beside nginx with the same libmodsecurity and the same rules."""
import ast
import functools
import http.client
import re
import time
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path
from typing import Any, ClassVar

import waf_list
from driver import ROOT
from driver.process import TIMEOUT_S, Failure
from driver.proxy import edge_specs, nginx_spec
from driver.scenario import Load, Scenario
from driver.server import Server, Spec
from driver.testbed import Testbed

Request = dict[str, Any]

NGINX_MODULE = Path("/usr/lib/nginx/modules/ngx_http_modsecurity_module.so")
CRS_FILES = ("/etc/modsecurity/crs/crs-setup.conf", "/usr/share/modsecurity-crs/rules/REQUEST-9*.conf")
NGINX_SETTINGS = "SecResponseBodyAccess Off\nSecRequestBodyLimit 13107200\nSecRequestBodyNoFilesLimit 131072\n"


def builtin_rules() -> str:
    """The rules that the edge loads before the CRS, from the string literals in its source."""
    source = "".join((ROOT / "edge/guard" / name).read_text() for name in ("waf_upload.h", "waf_rule_files.c"))
    arrays = "".join(re.findall(r"char (?:basics|core_defaults)\[\] =(.*?);\n\n", source, re.DOTALL))
    for name, text in re.findall(r"#define (\w+)((?:.*\\\n)*.*)", source):
        arrays = arrays.replace(name, text)
    return "".join(map(ast.literal_eval, re.findall(r'"(?:\\.|[^"\\])*"', arrays)))


@functools.cache
def requests() -> list[Request]:
    return waf_list.read("before") + waf_list.read("after")


def connect(server: Server, stack: ExitStack) -> http.client.HTTPConnection:
    return stack.enter_context(closing(http.client.HTTPConnection("127.0.0.1", server.ports["HTTP"], TIMEOUT_S)))


class LegitimateRequests(Load):
    """Sends all the legitimate requests that the rules allow at once, each on its own keep-alive connection. Their costs
    differ, so a round always has the whole list."""

    def __init__(self, server: Server, stack: ExitStack) -> None:
        self.clients = [(connect(server, stack), request) for request in requests()
                        if request["kind"] == "innocents" and waf_list.passes(request)]

    def send(self, seconds: float) -> int:
        deadline, n_responses = time.monotonic() + seconds, 0
        while not n_responses or time.monotonic() < deadline:
            for connection, request in self.clients:
                waf_list.send(connection, "bench", request)
            for connection, request in self.clients:
                if (status := waf_list.receive(connection)) != 200:
                    raise Failure(f"the legitimate request '{request['is']}' got {status}")
            n_responses += len(self.clients)
        return n_responses


class Waf(Scenario):
    programs: ClassVar[tuple[str, ...]] = ("meridian-edge",)

    def specs(self, bed: Testbed) -> list[Spec]:
        specs = [spec.edited({"services:": "guards: [{name: site, waf: {}}]\nservices:", "    routes:": "    guards: [site]\n    routes:"})
                 for spec in edge_specs(bed)]
        if not NGINX_MODULE.exists():
            bed.notes.add("Not measured: nginx's ModSecurity module is not installed. Run `deploy/install-packages bench`.")
            return specs
        rules = NGINX_SETTINGS + builtin_rules() + "".join(f"Include {path}\n" for path in CRS_FILES)
        edits = {"events": f"load_module {NGINX_MODULE};\nevents",
                 "location /p/": "modsecurity on; modsecurity_rules_file @DIR@/rules.conf; location /"}
        return [*specs, nginx_spec("", ["nginx"]).edited(edits, {"rules.conf": rules})]

    def start(self, bed: Testbed, spec: Spec, stack: ExitStack) -> Server:
        # http_origin takes no request bodies.
        answers = nginx_spec("", ["nginx"]).edited({"location /p/": f"location / {{ return 200 {'x' * 1024}; }} location /p/"})
        origin = Server(bed, replace(answers, values=bed.tls_files | {"ORIGIN": 1}, is_measured=False), stack)
        origin.wait_for_port("HTTP")
        server = Server(bed, replace(spec, values=bed.tls_files | {"ORIGIN": origin.ports["HTTP"]}), stack)
        server.wait_for_port("HTTP")
        with server.checked():
            connection = connect(server, stack)
            if wrong := [request["is"] for request in requests()
                         if (waf_list.status(connection, "bench", request) == 200) != waf_list.passes(request)]:
                raise Failure(f"these requests did not get the verdict that tests/e2e/waf/ lists: {wrong}")
        return server

    def load(self, bed: Testbed, server: Server, stack: ExitStack) -> Load:
        return LegitimateRequests(server, stack)
