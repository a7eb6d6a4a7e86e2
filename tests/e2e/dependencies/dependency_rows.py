# SPDX-License-Identifier: Apache-2.0
"""The rows of test_outages.py. An instance is one cell: it adds a dependency to the edge or the GTM of its column."""
import contextlib
import http.client
import json
import os
import re
import signal
import ssl
import subprocess
import threading
import time

import jwt
from cryptography.hazmat.primitives.asymmetric import ed25519

from acme_proxy import ProxiedCa
from clients import resolve
from cluster import WWW, ZONE_NAME, Cluster
from etcd import Etcd
from faulty_relay import FAULTS, NO_CONNECT, NONSENSE, PAGE, REFUSES, STALLS, WORKS, FaultyRelay
from hung_disk import HungDisk
from kubernetes import TOKEN, Kubernetes, endpoint_slice
from name_server import NameServer
from origin import Origin, plain
from pki import Pki
from ports import free_port
from program import Program
from syslog_server import SyslogServer


class Site(Cluster):
    """A cluster, and the servers that all columns share."""

    def __init__(self, folder):
        super().__init__(folder)
        self.cleanup = contextlib.ExitStack()
        self.old, self.new = self.own(Origin("old")), self.own(Origin("new"))
        self.etcd = Etcd(folder / "etcd").start()
        self.cleanup.callback(self.etcd.kill)
        self.ca = self.own(ProxiedCa(folder, self.authority))
        self.pki = Pki(folder / "pki")

    def own(self, server):
        self.cleanup.callback(server.stop)
        return server

    def get(self, address: str, path: str, source: str = "127.0.0.1", **headers: str) -> tuple[int, str]:
        with contextlib.closing(http.client.HTTPConnection(address, timeout=30, source_address=(source, 0))) as connection:
            connection.request("GET", path, headers={"Host": WWW, **headers})
            response = connection.getresponse()
            return response.status, response.read().decode()


class Row:
    faults = FAULTS
    relay: FaultyRelay | None = None
    turn: contextlib.AbstractContextManager = contextlib.nullcontext()  # held while the cell runs
    lines: list[str]  # patterns of the problems that name the dependency

    def __init__(self, site: Site, edge: Program, gtm: Program):
        self.site, self.edge, self.gtm = site, edge, gtm
        self.add()

    def add(self) -> None:
        raise NotImplementedError

    def set(self, mode: str) -> None:
        self.relay.set(mode)

    def has_old_data(self) -> bool:
        """Before the fault and during it."""
        return True

    def change(self) -> None:
        """During the fault."""

    def has_new_data(self) -> bool:
        """After the fault."""
        raise NotImplementedError

    def get(self, path: str, **options: str) -> tuple[int, str]:
        return self.site.get(self.site.http(self.edge.name), path, **options)

    def route(self, name: str, **route: object) -> None:
        self.edge.config["services"][0]["routes"].insert(0, {"path": {"prefix": f"/{name}"}, **route})

    def pool(self, name: str, **pool: object) -> None:
        self.edge.config["pools"].append({"name": name, **pool})
        self.route(name, proxy={"pool": name})

    def guard(self, name: str, **guard: object) -> None:
        self.edge.config.setdefault("guards", []).append({"name": name, **guard})
        self.route(name, guards=[name], respond={"body": "ok"})

    def system_resolver(self, program: Program) -> NameServer:
        names = self.site.own(NameServer())
        self.relay = FaultyRelay(names.address, listen=f"127.0.53.{self.site.programs.index(program) + 1}")
        # With the default options, a blocking getaddrinfo() would end with the request's timeout, and do no harm.
        (program.folder / "resolv.conf").write_text(f"nameserver {self.relay.listen[0]}\noptions timeout:30 attempts:2\n")
        program.prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind resolv.conf /etc/resolv.conf && exec "$@"', "sh"]
        return names


class JwtKeys(Row):
    name, host = "jwt", "127.0.0.1"

    def add(self):
        self.keys, self.issuer = {}, self.site.own(Origin("issuer"))
        self.publish("old")
        self.relay = FaultyRelay(self.issuer.address)
        url = f"http://{self.host}:{self.relay.port}/jwks"
        self.guard(self.name, jwt={"keys_url": url, "keys_refresh": "10s"})
        self.lines = [f"JWT keys cannot be fetched from {url}, so the previous keys stay in use: ."]

    def publish(self, kid):
        key = self.keys[kid] = ed25519.Ed25519PrivateKey.generate()
        public = json.loads(jwt.algorithms.OKPAlgorithm.to_jwk(key.public_key()))
        self.issuer.answers["/jwks"] = plain(json.dumps({"keys": [{**public, "kid": kid}]}), Connection="close")  # each fetch resolves

    def accepts(self, kid):
        token = jwt.encode({"exp": int(time.time()) + 600}, self.keys[kid], "EdDSA", {"kid": kid})
        return self.get(f"/{self.name}", Authorization=f"Bearer {token}")[0] == 200

    def has_old_data(self):
        return self.accepts("old")

    def change(self):
        self.publish("new")

    def has_new_data(self):
        return self.accepts("new")


class Registry(Row):
    name: str

    def has_old_data(self):
        return "old" in self.get(f"/{self.name}")[1]

    def has_new_data(self):
        return "new" in self.get(f"/{self.name}")[1]

    def discover(self, **source):
        self.pool(self.name, discover={self.name: source})
        self.lines = [f"Pool {self.name} may be out of date, .*{self.relay.address}.*: ."]


class EtcdRegistry(Registry):
    name = "etcd"

    def add(self):
        self.relay = FaultyRelay(self.site.etcd.url.removeprefix("http://"))
        self.site.etcd.ctl("put", f"/{self.edge.name}/1", self.site.old.address)
        self.discover(endpoints=[f"http://{self.relay.address}"], prefix=f"/{self.edge.name}/")

    def change(self):
        self.site.etcd.ctl("put", f"/{self.edge.name}/1", self.site.new.address)


class KubernetesRegistry(Registry):
    name = "kubernetes"

    def add(self):
        self.api = self.site.own(Kubernetes())
        self.api.event("ADDED", endpoint_slice("app", 1, self.site.old.address))
        self.relay = FaultyRelay(self.api.url.removeprefix("http://"))
        (self.edge.folder / "token").write_text(TOKEN)
        self.discover(service="app", namespace="shop", server=f"http://{self.relay.address}", token_file=str(self.edge.folder / "token"))

    def change(self):
        self.api.event("MODIFIED", endpoint_slice("app", 2, self.site.new.address))


class EdgeResolverAndSrv(Registry):
    """One resolv.conf serves the names of origins, the SRV registry and the host of a URL."""
    name = "srv"

    class NamedJwtKeys(JwtKeys):
        name, host = "named", "issuer.test"

    def add(self):
        self.names = self.system_resolver(self.edge)
        self.names.records = {(host, "A"): ["127.0.0.1"] for host in ("origin.test", "issuer.test")}
        self.service = f"_{self.edge.name}._tcp.test"
        self.publish(self.site.old)
        self.pool(self.name, discover={"srv": f"{self.service}."})
        self.keys = self.NamedJwtKeys(self.site, self.edge, self.gtm)
        self.lines = [f"DNS resolver {self.relay.listen[0]}\\b.* origin.test: .", f"Pool srv may be out of date, .*{self.service}.*resolver",
                      f"{self.keys.lines[0]}*[Rr]esol"]

    def publish(self, origin):
        self.names.records[self.service, "SRV"] = [f"1 1 {origin.address.split(':')[1]} origin.test."]

    def has_old_data(self):
        return super().has_old_data() and self.keys.has_old_data()

    def change(self):
        self.publish(self.site.new)
        self.keys.change()

    def has_new_data(self):
        return super().has_new_data() and self.keys.has_new_data()


class GtmResolver(Row):
    def add(self):
        self.names = self.system_resolver(self.gtm)
        self.names.records["cdn.test", "A"] = ["192.0.2.1"]
        self.lines = [f"DNS resolver {self.relay.listen[0]}\\b.* cdn.test.*: ."]

    def alias(self):
        return resolve(self.site.dns(self.gtm.name), f"cdn.{ZONE_NAME}", "192.0.2.0/24")

    def has_old_data(self):
        return self.alias() == ["192.0.2.1"]

    def change(self):
        self.names.records["cdn.test", "A"] = ["192.0.2.2"]

    def has_new_data(self):
        return self.alias() == ["192.0.2.2"]


class TlsRow(Row):
    def handshake(self, host):
        return subprocess.run(["openssl", "s_client", "-status", "-connect", self.site.https(self.edge.name), "-servername", host,
                               "-no-CApath", "-no-CAstore", "-CAfile", self.site.ca.config["roots"]],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60).stdout


class AcmeCa(TlsRow):
    host = "acme.test"

    def add(self):
        files, tls = self.site.authority.issue("relay", "localhost"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(files["certificate"], files["key"])
        self.relay = FaultyRelay(f"127.0.0.1:{self.site.ca.server.server_port}", tls=(tls, self.site.ca.trust))
        url = f"https://localhost:{self.relay.port}/dir"
        self.edge.config["acme"] = {**self.site.ca.config, "directory": url, "propagation_delay": "100ms", "retry": "1s",
                                    "certificates": [{"name": "web", "hosts": [self.host]}]}
        self.edge.config["listeners"][1]["tls"]["certificates"].append({"acme": "web"})
        self.lines, self.old = [f"ACME CA {url} fails, .*: ."], ""

    def set(self, mode):
        super().set(mode)
        if mode != WORKS:
            self.site.ctl(self.edge.name, "certificates", "renew", "web")

    def certificate(self):
        text = self.handshake(self.host)
        return "Verification: OK" in text and re.search("BEGIN CERTIFICATE(.*?)END", text, re.S)[1]

    def has_old_data(self):
        served = self.certificate()
        self.old = self.old or served
        return served and served == self.old

    def has_new_data(self):
        return self.certificate() not in (False, self.old)


class OcspResponder(TlsRow):
    """A response is valid for a minute, so the edge refreshes it after 30 s."""
    host = "ocsp.test"

    def add(self):
        port, pki = free_port(), self.site.pki
        self.relay = FaultyRelay(f"127.0.0.1:{port}")
        url = f"http://{self.relay.address}/"
        self.edge.config["listeners"][1]["tls"]["certificates"].append(pki.issue(self.edge.name, self.host, ocsp=url))
        responder = subprocess.Popen(["openssl", "ocsp", "-port", str(port), "-index", pki.index, "-CA", pki.ca, "-rsigner", pki.ca,
                                      "-rkey", pki.ca_key, "-nmin", "1", "-ignore_err"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.site.cleanup.callback(responder.wait)
        self.site.cleanup.callback(responder.kill)
        self.lines, self.old_until_s = [f"OCSP responder {url} fails, .*: ."], 0

    def stapled_until_s(self):
        found = re.search("Cert Status: good.*?Next Update: (.*?)\n", self.handshake(self.host), re.S)
        return ssl.cert_time_to_seconds(found[1]) if found else 0

    def has_old_data(self):
        until_s = self.stapled_until_s()
        self.old_until_s = until_s or self.old_until_s
        return until_s or 0 < self.old_until_s <= time.time() + 1

    def has_new_data(self):
        return self.stapled_until_s() > self.old_until_s


class Blocklist(Row):
    """Blocklists are files, which another program downloads."""
    faults = [REFUSES, NONSENSE]

    def add(self):
        self.file = self.edge.folder / "blocklist"
        self.file.write_text("127.0.66.1\n")
        self.guard("blocklist", access=[{"name": "listed", "action": "deny", "lists": [str(self.file)]}])
        self.lines = [f"File {self.file} cannot be loaded, .*: ."]

    def set(self, mode):
        if mode == REFUSES:
            self.file.unlink()
        else:
            self.file.with_suffix(".new").write_bytes(PAGE if mode == NONSENSE else b"127.0.66.2\n")
            self.file.with_suffix(".new").rename(self.file)

    def has_old_data(self):
        return self.get("/blocklist", source="127.0.66.1")[0] == 403

    def has_new_data(self):
        return self.get("/blocklist", source="127.0.66.2")[0] == 403


class TraceCollector(Row):
    def add(self):
        self.collector = self.site.own(Origin("collector"))
        self.collector.answers["/v1/traces"] = plain("")
        self.relay = FaultyRelay(self.collector.address)
        url = f"http://{self.relay.address}/v1/traces"
        self.edge.config["tracing"] = {"endpoint": url, "one_in": 1}
        self.lines = [f"Trace collector {url} fails, .*: ."]

    def has_new_data(self):
        self.get("/recovered")
        return any(b"/recovered" in seen.body for seen in self.collector.requests("/v1/traces"))


class Syslog(Row):
    def connect(self) -> dict:
        self.server = self.site.own(SyslogServer("tcp", self.edge.folder))
        self.relay = FaultyRelay(self.server.config()["server"], is_one_way=True)
        self.lines = [f"The syslog server {self.relay.address} fails, .*: ."]
        return {**self.server.config(), "server": self.relay.address}


class AccessLogSyslog(Syslog):
    def add(self):
        self.edge.config["access_log"] = [{"syslog": self.connect()}]

    def has_new_data(self):
        self.get("/recovered")
        return any("/recovered" in text for text in self.server.texts)


class ProcessLogSyslog(Syslog):
    """A GTM logs too little to fill a socket's buffer."""
    faults = [REFUSES, NO_CONNECT]

    def add(self):
        self.gtm.config["log"].update(target="syslog", syslog=self.connect())

    def set(self, mode):
        super().set(mode)
        if mode != WORKS:
            self.gtm.signal(signal.SIGHUP)

    def has_new_data(self):
        return any("lost=" in text for text in self.server.texts)


class StateDirectory(Row):
    """It would disturb the ACME row, so the columns take turns on one more edge."""
    faults = FAULTS if os.geteuid() == 0 else []  # mounting needs root
    modes = {WORKS: "ok", REFUSES: "refuse", NO_CONNECT: "hang", STALLS: "hang-write", NONSENSE: "nonsense"}
    turn, disk = threading.Lock(), None

    def add(self):
        self.edge = self.site.edges_of("eu-west")[-1]
        if not self.disk:
            StateDirectory.disk = self.site.cleanup.enter_context(HungDisk(self.edge.folder / "state"))
            self.pool("spare", origins=[self.site.old.address, self.site.new.address])
        self.lines = [f"cannot use {self.disk.path}.*: ."]

    def set(self, mode):
        self.disk.set(self.modes[mode])
        if mode != WORKS:
            self.reason = f"during {mode}"
            self.site.ctl(self.edge.name, "drain", "origin", "spare", self.site.old.address, "--reason", self.reason)

    def has_new_data(self):
        return self.reason in (self.disk.stored / "drains.json").read_text()


ROWS = [EdgeResolverAndSrv, GtmResolver, AcmeCa, OcspResponder, JwtKeys, Blocklist, EtcdRegistry, KubernetesRegistry, TraceCollector,
        AccessLogSyslog, ProcessLogSyslog, StateDirectory]
