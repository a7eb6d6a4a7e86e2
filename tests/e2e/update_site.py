# SPDX-License-Identifier: Apache-2.0
"""GTMs that serve one zone with dynamic updates, and the clients that change and check it."""
import base64
import contextlib
import itertools
import json
import os
import pathlib
import signal
import subprocess
import threading

import dns.edns
import dns.exception
import dns.flags
import dns.message
import dns.query
import dns.rcode
import dns.rdatatype
import dns.tsig
import dns.update

from clients import dig
from ports import free_port
from program import Program, run_tool
from signed_site import UNBOUND, ZONE, ask, make_key
from wait import until

ZONE_TEXT = """$TTL 300
@     SOA   ns1 hostmaster {serial} 7200 900 1209600 60
@     NS    ns1
ns1   A     192.0.2.53
mail  A     192.0.2.25
mail  A     192.0.2.26
"""
FILE_SERIAL = 100
STEERED = f"www.{ZONE}"
KEYS = ("admin", "acme", "gtms", "unlisted")


def full(name: str) -> str:
    return f"{ZONE}." if name == "@" else f"{name}.{ZONE}."


def error_text(response: dns.message.Message) -> str:
    return "".join(option.text or "" for option in response.options if isinstance(option, dns.edns.EDEOption))


def rcode(response: dns.message.Message) -> str:
    return dns.rcode.to_text(response.rcode())


class Gtm(Program):
    def __init__(self, site: "UpdateSite", name: str, port: int):
        self.site, self.port = site, port
        self.admin = f"unix:{site.folder / name}/admin.sock"
        super().__init__(name, "meridian-gtm", {}, site.folder)
        self.state = self.folder / "state"
        self.state.mkdir()
        self.zone_file = self.folder / "zone"
        self.write_zone()
        self.zone = {"name": ZONE, "file": str(self.zone_file),
                     "steer": [{"name": STEERED, "service": "web"}],
                     "update": {"allow": [{"key": "admin"},
                                          {"key": "acme", "names": [f"_acme-challenge.*.{ZONE}"], "types": ["TXT"]}]}}
        self.config = {
            "node": {"name": name, "region": "here"}, "state_directory": str(self.state),
            "admin": {"socket": self.admin.removeprefix("unix:"), "audit_log": str(self.folder / "audit.log")},
            "process": {"upgrade_socket": str(self.folder / "upgrade.sock")},
            "regions": [{"name": "here", "static_addresses": ["127.0.0.80"]}],
            "fallback": {STEERED: ["127.0.0.81"]},
            "dns": {"listen": [f"127.0.0.1:{port}"], "workers": 2, "zones": [self.zone],
                    "keys": [{"name": key, "secret": str(site.key_file(key))} for key in KEYS]}}

    def start(self) -> "Gtm":
        self.write_config()
        super().start()
        return self

    def write_zone(self, extra: str = "", serial: int = FILE_SERIAL) -> None:
        self.zone_file.write_text(ZONE_TEXT.format(serial=serial) + extra)

    def check(self, status: int = 0) -> str:
        self.write_config()
        return run_tool("meridian-gtm", "--check", self.path, status=status)

    def reload(self) -> None:
        self.write_config()
        before = self.log().count("config.loaded")
        self.signal(signal.SIGHUP)
        until(lambda: self.log().count("config.loaded") > before, f"{self.name} has reloaded")

    def ctl(self, *words: str, status: int = 0) -> str:
        return run_tool("meridianctl", "--admin", self.admin, *words, status=status)

    def replication(self) -> dict:
        return json.loads(self.ctl("zone", "status", ZONE, "--json"))["zones"][0]["update"]

    def metric(self, series: str) -> float:
        text = subprocess.run(["curl", "-sS", "--unix-socket", self.admin.removeprefix("unix:"), "http://localhost/metrics"],
                              capture_output=True, text=True, timeout=30, check=True).stdout
        return sum(float(line.split()[-1]) for line in text.splitlines() if line.startswith(series))

    def journal(self) -> pathlib.Path:
        path, = self.state.glob("**/*.journal")
        return path

    def send(self, message: dns.message.Message, udp: bool = False) -> dns.message.Message:
        return (dns.query.udp if udp else dns.query.tcp)(message, "127.0.0.1", port=self.port, timeout=20)

    def try_add(self, name: str, rdtype: str, data: str, key: str | None = "admin", ttl: int = 60) -> dns.message.Message:
        message = self.site.message(key)
        message.add(full(name), ttl, rdtype, data)
        return self.send(message)

    def add(self, name: str, rdtype: str, data: str, ttl: int = 60) -> None:
        response = self.try_add(name, rdtype, data, ttl=ttl)
        assert rcode(response) == "NOERROR", error_text(response)

    def delete(self, name: str, *what: str) -> None:
        message = self.site.message()
        message.delete(full(name), *what)
        response = self.send(message)
        assert rcode(response) == "NOERROR", error_text(response)

    def nsupdate(self, script: str, *options: str, key: str = "admin") -> subprocess.CompletedProcess:
        return subprocess.run(["nsupdate", "-k", self.site.key_file(key), *options], capture_output=True, text=True,
                              input=f"server 127.0.0.1 {self.port}\n{script}\n", timeout=60)

    def records(self, name: str, rdtype: str = "A") -> list[str]:
        return values(ask(self.port, full(name), rdtype), rdtype)

    def rcode(self, name: str, rdtype: str = "A") -> str:
        return rcode(ask(self.port, full(name), rdtype))

    def serial(self) -> int:
        return int(self.records("@", "SOA")[0].split()[2])


def values(response: dns.message.Message, rdtype: str) -> list[str]:
    return sorted(record.to_text() for rrset in response.answer
                  if rrset.rdtype == dns.rdatatype.from_text(rdtype) for record in rrset)


@contextlib.contextmanager
def writers(gtms, prefix):
    """Three clients add records until the block ends. Yields the names that were acknowledged."""
    acknowledged, is_done = [], threading.Event()

    def write(writer):
        gtm = gtms[writer % len(gtms)]
        for i in itertools.takewhile(lambda i: i < 20_000 and not is_done.wait(0.002), itertools.count()):
            with contextlib.suppress(OSError, EOFError, dns.exception.DNSException):
                if rcode(gtm.try_add(f"{prefix}-{writer}-{i}", "A", "192.0.2.1")) == "NOERROR":
                    acknowledged.append(f"{prefix}-{writer}-{i}")

    threads = [threading.Thread(target=write, args=(writer,)) for writer in range(3)]
    for thread in threads:
        thread.start()
    try:
        yield acknowledged
    finally:
        is_done.set()
        for thread in threads:
            thread.join()


def missing(gtm, names):
    listed = json.loads(gtm.ctl("record", "list", ZONE, "--json"))["records"]
    return {full(name).rstrip(".") for name in names} - {record["name"].rstrip(".") for record in listed}


def crash_and_promote(gtms: list[Gtm], n_rounds: int) -> None:
    """Kills the primary under load in each round, and promotes the next GTM."""
    names = []
    for round_ in range(n_rounds):
        old, new = gtms[round_ % len(gtms)], gtms[(round_ + 1) % len(gtms)]
        with writers([old, new], f"r{round_}") as acknowledged:
            until(lambda n=20 + 7 * round_: len(acknowledged) >= n, "updates are acknowledged", pause_s=0.001)
            old.kill()
        names += acknowledged
        new.ctl("zone", "promote", ZONE)
        assert not missing(new, names)
        old.start()


class UpdateSite:
    def __init__(self, folder: pathlib.Path, n_gtms: int = 1):
        self.folder = folder
        self.secrets = {key: base64.b64encode(os.urandom(32)).decode() for key in KEYS}
        for key, secret in self.secrets.items():
            self.key_file(key).write_text(f'key "{key}" {{\n\talgorithm hmac-sha256;\n\tsecret "{secret}";\n}};\n')
            self.key_file(key).chmod(0o600)
        self.gtms = [Gtm(self, f"gtm-{i + 1}", free_port()) for i in range(n_gtms)]
        for gtm in self.gtms if n_gtms > 1 else []:
            gtm.zone["update"].update(replication_key="gtms", gtms=[
                {"name": peer.name, "address": f"127.0.0.1:{peer.port}"} for peer in self.gtms])
        self.anchor: pathlib.Path | None = None
        self.others: list[subprocess.Popen] = []

    def __enter__(self) -> "UpdateSite":
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.others:
            process.kill()
            process.wait()
        for gtm in self.gtms:
            gtm.shut_down()

    def key_file(self, key: str) -> pathlib.Path:
        return self.folder / f"{key}.key"

    def sign(self, denial: str = "nsec", key: tuple[str, ...] = ("ECDSAP256SHA256", "-k"), **options: object) -> "UpdateSite":
        self.anchor = make_key(self.folder / "keys", *key)
        for gtm in self.gtms:
            gtm.zone["dnssec"] = {"keys": str(self.folder / "keys"), "denial": denial, **options}
        return self

    def start(self) -> list[Gtm]:
        gtms = [gtm.start() for gtm in self.gtms]
        until(lambda: len(gtms) == 1 or all(gtm.rcode("absent") != "SERVFAIL" for gtm in gtms), "the GTMs have met")
        return gtms

    def message(self, key: str | None = "admin", zone: str = ZONE) -> dns.update.UpdateMessage:
        message = dns.update.UpdateMessage(zone, keyring=key and dns.tsig.Key(key, self.secrets[key]))
        message.use_edns(0, request_payload=65535)
        return message

    def run(self, *words: object, **env: str) -> None:
        with open(self.folder / f"{words[0]}.out", "ab") as log:
            self.others.append(subprocess.Popen(list(map(str, words)), env={**os.environ, **env},
                                                stdin=subprocess.DEVNULL, stdout=log, stderr=log))

    def resolver(self, server_port: int) -> "Validator":
        """An unbound that validates the server's answers, and caches none."""
        assert self.anchor
        port = free_port()
        (self.folder / "anchor.key").write_text(self.anchor.read_text())
        config = self.folder / f"unbound-{port}.conf"
        text = UNBOUND.format(folder=self.folder, port=port, zone=ZONE, gtm=server_port)
        config.write_text(text.replace("subnetcache ", "") + "  stub-no-cache: yes\n")
        self.run("unbound", "-d", "-c", config)
        until(lambda: "ad" in dig(f"127.0.0.1:{port}", ZONE, "SOA").flags, "unbound validates the zone")
        return Validator(port)


class Validator:
    def __init__(self, port: int):
        self.port = port

    def records(self, name: str, rdtype: str = "A") -> list[str]:
        """Fails unless the answer, or the denial, is authenticated."""
        response = ask(self.port, full(name), rdtype)
        assert response.flags & dns.flags.AD, f"{name} {rdtype} is not validated:\n{response}"
        return values(response, rdtype)
