# SPDX-License-Identifier: Apache-2.0
"""gRPC calls and client certificates, through nginx or HAProxy and then through the imported edge."""
import contextlib
import json
import subprocess

import pytest

from differential import imported, reference
from grpc_play import Server, install
from pki import Pki
from placement import Placement
from program import BIN
from recorder import Recorder
from scenario import Case, Request

TLS = "ssl_certificate s.pem; ssl_certificate_key s.key;"
SOURCES = {"site.conf": f"""{TLS} ssl_client_certificate ca.pem;
proxy_set_header X-Client $ssl_client_verify:$ssl_client_s_dn;
server {{
    listen 443 ssl; ssl_verify_client on; location / {{ proxy_pass http://app.internal:80; }} }}
server {{
    listen 444 ssl; ssl_verify_client optional; location / {{ proxy_pass http://app.internal:80; }} }}
server {{
    listen 445 ssl http2; location / {{ grpc_pass grpcs://grpc.internal:443; }} }}
""", "site.cfg": """defaults
    mode http
listen web
    bind :443 ssl crt s.pem verify required ca-file ca.pem
    bind :444 ssl crt s.pem verify optional ca-file ca.pem
    http-request set-header X-Client %[ssl_c_used]
    server app app.internal:80
listen grpc
    bind :445 ssl crt s.pem alpn h2
    server grpc grpc.internal:443 ssl verify none alpn h2
"""}


def place(folder, name, text):
    (folder / name).write_text(text)
    return Placement(Case(folder / name, [Request("https://localhost/")]), folder)


def output(*words):
    done = subprocess.run(list(map(str, words)), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120)
    return done.stdout, done.stderr


@pytest.mark.parametrize("name, known, anonymous", [("site.conf", "SUCCESS:CN=alice", "NONE:"), ("site.cfg", "1", "0")])
def test_both_proxies_pass_grpc_and_admit_the_same_clients(tmp_path, name, known, anonymous):
    site, play, log = place(tmp_path, name, SOURCES[name]), install(), []
    valid, foreign = (["--cert", pki.bundle("alice")["certificate"]] for pki in (site.pki, Pki(tmp_path / "other", "Other")))

    def seen_by_origin(port, certificate):
        log.clear()
        output("curl", "-sk", "--noproxy", "*", *certificate, f"https://127.0.0.1:{site.ports[port]}/")
        return [value for received in log for value in received.headers["x-client"]]

    def call(case):
        return json.loads(output("node", play, "ask", f"127.0.0.1:{site.ports[445]}", "localhost", site.pki.ca, case)[0])

    with contextlib.ExitStack() as stack:
        stack.callback(Recorder("app.internal:80", site, log).stop)
        server = Server(play, "serve", *site.origin_certificate.values())
        stack.callback(server.stop)
        file = site.root / name
        file.write_text(file.read_text().replace(site.origins["grpc.internal:443"], server.address))
        for proxy in (reference, imported):
            with proxy(site):
                assert [seen_by_origin(443, client) for client in (valid, foreign, [])] == [[known], [], []]
                assert [seen_by_origin(444, client) for client in (valid, foreign, [])] == [[known], [], [anonymous]]
                unary, stream = call("unary"), call("both_stream")
                assert (unary["answer"], unary["trailers"]["x-trailer"]) == ("hello", "at the end")
                assert (stream["code"], stream["count"]) == (0, 200)


def test_differences_get_a_warning(tmp_path):
    site = place(tmp_path, "site.conf", f"""{TLS}
        server {{ listen 443 ssl; server_name a; location / {{ grpc_pass 127.0.0.2:1; grpc_hide_header X-A; }} }}
        server {{ listen 443 ssl; server_name b; ssl_verify_client on; ssl_client_certificate ca.pem;
                  if ($ssl_client_serial = 0A0B) {{ return 403; }} }}""")
    messages = output(BIN / "meridianctl", "import", "nginx", site.main)[1]
    for text in ("not a trailer", "also requests and verifies", "$ssl_client_serial is in lower case"):
        assert text in messages
