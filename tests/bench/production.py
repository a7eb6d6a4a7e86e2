# SPDX-License-Identifier: Apache-2.0
"""The `production` scenario of compare.py: TLS, an access log, metrics, a rate limit per client and 1,000 routes.

The edge is also in a cluster with a GTM. Each peer uses its cheapest usual means: nginx buffers its log, and HAProxy routes
with a map. The rate limit counts every request, but is too high to refuse one."""
import contextlib
import pathlib
import subprocess
import sys
import tempfile
import urllib.request

import edge_bench
from servers import HERE, edit_spec, run

sys.path.append(str(HERE.parent / "e2e"))
from wait import until  # noqa: E402

PREFIXES = [f"/p/app{number}/" for number in range(1000)]
RATE = 1000000
REQUESTS = f"""
local requests = {{}}
init = function()
  wrk.headers["User-Agent"] = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"
  wrk.headers["Accept"] = "*/*"
  wrk.headers["Accept-Encoding"] = "gzip, deflate, br, zstd"
  wrk.headers["Accept-Language"] = "en-US,en;q=0.5"
  wrk.headers["Referer"] = "https://www.example.test/"
  for i = 1, {len(PREFIXES)} do requests[i] = wrk.format(nil, "/p/app" .. (i - 1) .. "/1k") end
end
request = function() return requests[math.random(#requests)] end
"""
EDITS = {
    "meridian": {
        "pools:": "admin: {listen: '127.0.0.1:@ADMIN@'}\naccess_log: {file: '@DIR@/access.log', format: combined}\n"
                  f"guards: [{{name: public, limits: [{{name: client, key: $client_address, rate: {RATE}/s, burst: 10000}}]}}]\npools:",
        "    routes:": "    guards: [public]\n    routes:" +
                       "".join(f"\n      - {{path: {{prefix: {prefix}}}, proxy: {{pool: origin}}}}" for prefix in PREFIXES),
    },
    "nginx": {
        "access_log off;": "access_log @DIR@/access.log combined buffer=64k flush=500ms;\n"
                           f"limit_req_zone $binary_remote_addr zone=client:10m rate={RATE}r/s;\n"
                           "server { listen 127.0.0.1:@ADMIN@; location /metrics { stub_status; } }",
        "location /p/ ": "limit_req zone=client burst=10000 nodelay;\n" +
                         "".join(f"location {prefix} {{ proxy_pass http://origin; }}\n" for prefix in PREFIXES) + "location /p/ ",
    },
    "haproxy": {
        "frontend public": "frontend metrics\n  bind 127.0.0.1:@ADMIN@\n  http-request use-service prometheus-exporter\n"
                           "frontend public\n  log stdout format raw local0\n  option httplog\n"
                           "  stick-table type ip size 100k expire 10s store http_req_rate(1s)\n  http-request track-sc0 src\n"
                           f"  http-request deny deny_status 429 if {{ sc_http_req_rate(0) gt {RATE} }}",
        "  default_backend": "  use_backend %[path,map_beg(@DIR@/routes.map)]\n  default_backend",
    },
}


def configure(spec: dict) -> dict:
    spec = edit_spec(spec, EDITS[spec["name"].split("-")[0]])
    spec["files"] |= {"requests.lua": REQUESTS, "routes.map": [f"{prefix} plain" for prefix in PREFIXES]}
    return spec


def start_cluster(spec: dict, build: str, stack: contextlib.ExitStack) -> dict:
    """Starts a GTM on the load generator's core. Returns the spec of an edge that joins it."""
    work = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-")))
    ctl, seed = f"{build}/bin/meridianctl", edge_bench.free_port()
    run(ctl, "cluster", "init", work / "ca")
    for name, role in (("bench", "edge"), ("gtm", "gtm")):
        run(ctl, "cluster", "admit", work / "ca", "--name", name, "--region", "bench", "--role", role, "--out", work / role)
    (work / "zone").write_text("$TTL 60\n@ SOA ns hostmaster 1 7200 900 1209600 300\n@ NS ns\nns A 127.0.0.1\n")
    (work / "gtm.yaml").write_text(f"""
node: {{name: gtm, region: bench}}
log: {{target: file, file: gtm.log}}
cluster: {{listen: '127.0.0.1:{seed}', keyring: ca/cluster.keys, identity: gtm}}
regions: [{{name: bench, location: {{latitude: 0, longitude: 0}}, addresses: [127.0.0.0/8]}}]
dns:
  listen: ['127.0.0.1:{edge_bench.free_port()}']
  zones: [{{name: example.test, file: zone, steer: [{{name: www.example.test, service: bench}}]}}]
""")
    gtm = stack.enter_context(subprocess.Popen(["taskset", "-c", "1", f"{build}/bin/meridian-gtm", work / "gtm.yaml"]))
    stack.callback(gtm.kill)
    edge_bench.wait_port(seed, gtm)
    return edit_spec(spec, {"region: bench}": "region: bench, addresses: [127.0.0.1]}\n"
                            f"cluster: {{listen: '127.0.0.1:{edge_bench.free_port()}', join: ['127.0.0.1:{seed}'], "
                            f"keyring: '{work}/ca/cluster.keys', identity: '{work}/edge'}}"})


def check(target: edge_bench.Target) -> None:
    """Waits until the proxy serves metrics and has logged the first request, and until an edge has joined the cluster."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def metrics() -> str:
        return opener.open(f"http://127.0.0.1:{target.ports['admin']}/metrics", timeout=20).read().decode()

    until(metrics, f"{target.name} serves metrics")
    until(lambda: any("GET /p/1k" in path.read_text() for path in target.dir.glob("*.log")), f"{target.name} writes an access log")
    if target.name.startswith("meridian"):
        until(lambda: 'meridian_cluster_members{state="alive"} 2' in metrics(), "the edge has joined the cluster")
