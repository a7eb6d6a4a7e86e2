# SPDX-License-Identifier: Apache-2.0
"""The `production` scenario: TLS, an access log, metrics, a rate limit per client and 1,000 routes.

The edge is also in a cluster with a GTM. Each peer uses its cheapest usual means: nginx buffers its log, and HAProxy routes
with a map. The rate limit counts every request, but is too high to refuse one."""
from contextlib import ExitStack

from driver.http_load import Wrk
from driver.process import run
from driver.proxy import CURL, Proxy
from driver.scenario import Load
from driver.server import Server, Spec, read_conf
from driver.testbed import Testbed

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


def start_cluster(bed: Testbed, edge: Spec, stack: ExitStack) -> Spec:
    """Starts a GTM on the load generator's CPU. Returns the spec of an edge that joins it."""
    build, secrets = bed.builds[edge.name], bed.new_directory(stack)
    ctl = build.command("meridianctl")
    run(*ctl, "cluster", "init", secrets / "ca")
    for name, role in (("bench", "edge"), ("gtm", "gtm")):
        run(*ctl, "cluster", "admit", secrets / "ca", "--name", name, "--region", "bench", "--role", role, "--out", secrets / role)
    zone = "$TTL 60\n@ SOA ns hostmaster 1 7200 900 1209600 300\n@ NS ns\nns A 127.0.0.1\n"
    spec = Spec("gtm", [*build.command("meridian-gtm"), "@CONFIG@"], read_conf("gtm-cluster.yaml"), {"zone": zone},
                values={"SECRETS": secrets}, is_measured=False)
    gtm = Server(bed, spec, stack)
    gtm.wait_for_port("GOSSIP")
    return edge.edited({"region: bench}": "region: bench, addresses: [127.0.0.1]}\n"
                        f"cluster: {{listen: '127.0.0.1:@GOSSIP@', join: ['127.0.0.1:{gtm.ports['GOSSIP']}'], "
                        f"keyring: '{secrets}/ca/cluster.keys', identity: '{secrets}/edge'}}"})


class Production(Proxy):
    programs = ("meridian-edge", "meridian-gtm", "meridianctl")

    def specs(self, bed: Testbed) -> list[Spec]:
        files = {"requests.lua": REQUESTS, "routes.map": "".join(f"{prefix} plain\n" for prefix in PREFIXES)}
        return [spec.edited(EDITS[spec.product], files) for spec in super().specs(bed)]

    def start(self, bed: Testbed, spec: Spec, stack: ExitStack) -> Server:
        is_edge = spec.product == "meridian"
        server = super().start(bed, start_cluster(bed, spec, stack) if is_edge else spec, stack)

        def metrics() -> str:
            return run(*CURL, f"http://127.0.0.1:{server.ports['ADMIN']}/metrics")

        server.wait_for_port("ADMIN")
        server.wait_until(metrics, "serves metrics")
        server.wait_until(lambda: any("GET /p/1k" in path.read_text() for path in server.directory.glob("*.log")),
                          "writes an access log")
        if is_edge:
            server.wait_until(lambda: 'meridian_cluster_members{state="alive"} 2' in metrics(), "has joined the cluster")
        return server

    def load(self, bed: Testbed, server: Server, stack: ExitStack) -> Load:
        return Wrk(self.url(server), len(self.body), self.n_connections, [f"-s{server.directory}/requests.lua"], stack)
