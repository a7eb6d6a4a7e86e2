# SPDX-License-Identifier: Apache-2.0
"""meridianctl sends nothing to a member that is too old for it. A mock plays the admin endpoint."""
import contextlib
import http.server
import json
import threading

import pytest

from program import run_tool


@contextlib.contextmanager
def admin_endpoint(events: dict, status: dict):
    """Yields the address, and the list of requests without their queries."""
    seen = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            path = self.path.split("?")[0]
            seen.append(f"{self.command} {path}")
            body = json.dumps({"/events": events, "/status": status}.get(path, {"drains": []})).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_GET

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}", seen
        finally:
            server.shutdown()


@pytest.mark.parametrize("command", ["drain edge --deadline 1m", "status", "explain www.example --resolver ::1"])
def test_an_old_member_gets_no_request(command):
    with admin_endpoint({}, {"version": "0.3.0"}) as (address, seen):
        output = run_tool("meridianctl", *command.split(), "--admin", address, status=1)
    assert f"{address} runs release 0.3.0" in output and "upgrade through 0.4.0" in output
    assert seen == ["GET /events", "GET /status"]


def test_an_old_peer_causes_a_warning_unless_the_command_names_it():
    members = [{"name": "gone", "state": "dead", "version": "0.1.0"},
               {"name": "old", "state": "alive", "version": "0.3.0+1a2b3c4d"},
               {"name": "new", "state": "alive", "version": "0.4.0+1a2b3c4d"}]
    with admin_endpoint({}, {"version": "0.4.0", "view": {"members": members}}) as (address, seen):
        run_tool("meridianctl", "undrain", "edge", "old", "--admin", address, status=1)
        assert "POST /drain" not in seen
        output = run_tool("meridianctl", "undrain", "edge", "new", "--admin", address)
    assert "warning: old runs release 0.3.0" in output and "gone" not in output
    assert seen[-1] == "POST /drain"


def test_a_current_member_is_not_asked_for_its_status():
    version = run_tool("meridianctl", "--version").split()[1].split("+")[0]
    with admin_endpoint({"version": version}, {}) as (address, seen):
        run_tool("meridianctl", "undrain", "edge", "--admin", address)
    assert seen == ["GET /events", "POST /drain"]
