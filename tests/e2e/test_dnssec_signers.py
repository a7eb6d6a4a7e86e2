# SPDX-License-Identifier: Apache-2.0
"""A zone with two signers (RFC 8901), and the import of key directories that BIND and Knot wrote."""
import contextlib
import itertools
import json
import pathlib
import signal
import socketserver
import subprocess
import threading

import dns.dnssec
import dns.message
import dns.rdata
import dns.rdatatype
import pytest

from ports import free_port
from program import Program, run_tool
from signed_site import ZONE, ask
from wait import until

TEXT = "$TTL 1\n@ SOA ns.example.net. admin.example.net. 1 3600 600 86400 1\n@ NS ns.example.net.\nwww A 192.0.2.1\n"
FAST = {"dnskey_ttl": "1s", "max_zone_ttl": "1s", "parent_ds_ttl": "1s", "propagation_delay": "0s"}
OTHER_KEY = "256 3 15 l02Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4="


def tool(folder: pathlib.Path, *words: object) -> str:
    folder.mkdir(exist_ok=True)
    return subprocess.run([str(word) for word in words], cwd=folder, check=True, capture_output=True, text=True).stdout.strip()


def keygen(folder: pathlib.Path, options: str, zone: str = ZONE) -> str:
    return tool(folder, "dnssec-keygen", "-q", "-a", "13", *options.split(), zone)


def tag_of(stem: str) -> int:
    return int(stem.split("+")[2])


def key_text(key: dns.rdata.Rdata) -> str:
    return key.to_text(chunksize=0)


class Signer:
    port: int

    def records(self, rdtype: str) -> set[dns.rdata.Rdata]:
        return {rdata for rrset in ask(self.port, ZONE, rdtype).answer if rrset.rdtype != dns.rdatatype.RRSIG for rdata in rrset}

    def tags(self) -> set[int]:
        return {dns.dnssec.key_id(key) for key in self.records("DNSKEY")}

    def signers(self, rdtype: str = "SOA") -> set[int]:
        return {rrsig.key_tag for rrset in ask(self.port, ZONE, rdtype).answer[1:] for rrsig in rrset}


class Gtm(Signer):
    def __init__(self, folder: pathlib.Path):
        self.port, self.file, self.socket = free_port(), folder / "gtm.zone", folder / "gtm.sock"
        self.zone = {"name": ZONE, "file": str(self.file)}
        self.file.write_text(TEXT)
        self.program = Program("gtm", "meridian-gtm", {
            "node": {"name": "gtm", "region": "here"}, "admin": {"socket": str(self.socket)}, "state_directory": str(folder / "gtm"),
            "dns": {"listen": [f"127.0.0.1:{self.port}"], "workers": 1, "zones": [self.zone]}}, folder).start()
        self.n_loads = 0

    def ctl(self, *words: object, status: int = 0) -> str:
        return run_tool("meridianctl", *words, "--admin", f"unix:{self.socket}", status=status)

    def report(self) -> dict:
        return json.loads(self.ctl("dnssec", "--json"))["signed_zones"][0]

    def printed(self, rdtype: str) -> set[str]:
        return {line.split(f" IN {rdtype} ")[1].split(" ;")[0] for line in self.ctl("dnssec").splitlines() if f" IN {rdtype} " in line}

    def load(self, keys: set[str] = frozenset(), records: str = "", **dnssec: str) -> None:
        self.n_loads += 1
        self.file.write_text(f"{TEXT}load{self.n_loads} A 192.0.2.2\n{records}" + "".join(f"@ DNSKEY {key}\n" for key in keys))
        self.zone.setdefault("dnssec", {}).update(dnssec)
        self.program.write_config()
        self.program.signal(signal.SIGHUP)
        until(lambda: ask(self.port, f"load{self.n_loads}.{ZONE}", "A").answer, "the GTM has reloaded")

    def handover(self) -> set[str]:
        return self.printed("DNSKEY")

    def ds(self) -> set[str]:
        return until(lambda: self.printed("DS"), "the GTM prints its DS record")


class Bind(Signer):
    """Serves `signed`, or signs `zone` itself with a dnssec-policy."""

    def __init__(self, folder: pathlib.Path, stack: contextlib.ExitStack, policy: str = ""):
        self.folder, self.port = folder, free_port()
        folder.mkdir(exist_ok=True)
        (folder / "zone").write_text(TEXT)
        if not policy:
            self.ksk, self.zsk = keygen(folder, "-f KSK"), keygen(folder, "")
            self._sign(set())
        source = 'file "zone"; inline-signing yes; dnssec-policy own;' if policy else 'file "signed";'
        (folder / "named.conf").write_text(f"""controls {{}};
            options {{ directory "{folder}"; pid-file none; session-keyfile none; recursion no; notify no;
                listen-on port {self.port} {{ 127.0.0.1; }}; listen-on-v6 {{ none; }}; dnssec-validation no; }};
            dnssec-policy own {{ {policy} }}; zone {ZONE} {{ type primary; {source} }};""")
        with open(folder / "log", "wb") as log:
            self.named = stack.enter_context(subprocess.Popen(["named", "-g", "-n1", "-c", folder / "named.conf"], stdout=log, stderr=log))
        stack.callback(self.named.kill)
        until(lambda: " running\n" in (folder / "log").read_text(), "named has started", 60)
        until(self.signers, "named serves a signed zone")

    def _sign(self, keys: set[str]) -> None:
        (self.folder / "zone").write_text(TEXT + "".join(f"@ DNSKEY {key}\n" for key in keys))
        tool(self.folder, "dnssec-signzone", "-S", "-x", "-n1", "-o", ZONE, "-f", "signed", "zone")

    def load(self, keys: set[str]) -> None:
        self._sign(keys)
        self.named.send_signal(signal.SIGHUP)
        until(lambda: {key_text(key) for key in self.records("DNSKEY") if dns.dnssec.key_id(key) != tag_of(self.ksk)} == keys | self.handover(),
              "named has reloaded")

    def handover(self) -> set[str]:
        return {key_text(key) for key in self.records("DNSKEY") if dns.dnssec.key_id(key) == tag_of(self.zsk)}

    def ds(self) -> set[str]:
        return {tool(self.folder, "dnssec-dsfromkey", "-2", self.ksk).split(" DS ")[1]}


class Validator(socketserver.UDPServer):
    """Lets delv validate each mix of DS records, DNSKEY RRset and answers, from this step and the one before."""

    def __init__(self, folder: pathlib.Path):
        super().__init__(("127.0.0.1", 0), None)
        self.anchors, self.responses, self.seen = folder / "anchors", {}, set()
        self.before: tuple[list, list, list] = ([], [], [])
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request, client_address) -> None:
        query = dns.message.from_wire(request[0])
        response = dns.message.make_response(query)
        response.answer = self.responses.get(query.question[0].rdtype, [])
        request[1].sendto(response.to_wire(), client_address)

    def accepts(self, ds: set[str], keys: list, answer: list) -> bool:
        self.responses = {dns.rdatatype.DNSKEY: keys, dns.rdatatype.A: answer}
        lines = "".join('{} static-ds {} {} {} "{}";'.format(ZONE, *record.split()) for record in ds)
        self.anchors.write_text(f"trust-anchors {{ {lines} }};")
        return "; fully validated" in tool(self.anchors.parent, "delv", "@127.0.0.1", "-p", self.server_address[1], "-a", self.anchors,
                                           f"+root={ZONE}", f"www.{ZONE}", "A")

    def step(self, ds: set[str], *servers: Signer) -> None:
        now = ([ds], *([ask(server.port, *question).answer for server in servers] for question in ((ZONE, "DNSKEY"), (f"www.{ZONE}", "A"))))
        for mix in itertools.product(*(old + new for old, new in zip(self.before, now))):
            name = (frozenset(mix[0]), frozenset(mix[1][0]), *(frozenset(rrsig.key_tag for rrsig in part[1]) for part in mix[1:]))
            assert name in self.seen or self.accepts(*mix), mix
            self.seen.add(name)
        self.before = now


@pytest.fixture
def stack():
    with contextlib.ExitStack() as made:
        yield made


@pytest.fixture
def gtm(tmp_path, stack):
    made = Gtm(tmp_path)
    stack.callback(made.program.shut_down)
    return made


def add_signer(validator: Validator, old: Signer, new: Signer) -> set[str]:
    """The guide's steps, after the GTM has the other signer's key. Returns the DS records."""
    validator.step(old.ds(), old)
    ds = old.ds() | new.ds()
    validator.step(ds, old)
    validator.step(ds, old, new)
    return ds


def remove_signer(validator: Validator, ds: set[str], new: Signer) -> None:
    validator.step(ds, new)
    validator.step(new.ds(), new)
    new.load(set())
    validator.step(new.ds(), new)


def test_a_zone_moves_from_bind_and_back(tmp_path, stack, gtm):
    validator, bind = stack.enter_context(Validator(tmp_path)), Bind(tmp_path / "bind", stack)
    stack.callback(validator.shutdown)
    validator.step(bind.ds(), bind)
    gtm.load(bind.handover(), policy="ksk-and-zsk", **FAST)
    assert "another signer's DNSKEY" in run_tool("meridian-gtm", "--check", gtm.program.path)
    assert not validator.accepts(bind.ds(), ask(bind.port, ZONE, "DNSKEY").answer, ask(gtm.port, f"www.{ZONE}", "A").answer)
    bind.load(gtm.handover())
    ds = add_signer(validator, bind, gtm)
    assert not gtm.records("CDS") and not gtm.records("CDNSKEY")

    first = gtm.signers()
    gtm.load(bind.handover(), zsk_lifetime="4s")
    tag = until(lambda: gtm.report()["awaits_handover_of"], "a new ZSK waits")
    gtm.load(bind.handover(), zsk_lifetime="90d")
    gtm.program.stop()
    gtm.program.start()
    assert f"meridianctl dnssec confirm {ZONE} {tag}" in gtm.ctl("status", "--json")
    assert gtm.signers() == first and not any(key["next"] for key in gtm.report()["keys"])
    validator.step(ds, bind, gtm)
    bind.load(gtm.handover())
    validator.step(ds, bind, gtm)
    gtm.ctl("dnssec", "confirm", ZONE, tag)
    until(lambda: gtm.signers() == {tag}, "the new ZSK signs")
    validator.step(ds, bind, gtm)
    validator.step(ds, bind, gtm)  # the old signatures have expired
    until(lambda: not gtm.tags() & first, "the old ZSK is removed")
    remove_signer(validator, ds, gtm)
    assert {cds.to_text() for cds in gtm.records("CDS")} == gtm.ds()

    gtm.load(bind.handover())
    bind.load(gtm.handover())
    remove_signer(validator, add_signer(validator, gtm, bind), bind)


def test_a_csk_rollover_keeps_the_operators_cds_records(gtm):
    gtm.load({OTHER_KEY}, policy="csk", **FAST)
    cds = gtm.ds() | {f"3613 15 2 {'ab' * 32}"}
    gtm.load({OTHER_KEY}, "".join(f"@ CDS {record}\n" for record in cds))
    first = gtm.signers()
    gtm.ctl("dnssec", "rollover", ZONE)
    tag = until(lambda: gtm.report()["awaits_handover_of"], "a new CSK waits")
    assert {record.to_text() for record in gtm.records("CDS")} == cds
    assert len(gtm.handover()) == 2 and gtm.signers() == first | {tag}
    assert "dnssec confirm" in gtm.ctl("dnssec", "ds-seen", ZONE, tag, status=1)
    gtm.ctl("dnssec", "confirm", ZONE, tag)
    until(lambda: gtm.signers() == {tag}, "the old CSK is retired")


def test_import_takes_the_keys_in_use_from_a_bind_directory(tmp_path, gtm):
    keys = tmp_path / "keys"
    signing = keygen(keys, "-P -90d -A -89d -I +1d -D +9d")
    used = [signing, keygen(keys, "-P -1d -A +1d"), keygen(keys, "-P -99d -A -98d -I -1d -D +1d"),
            keygen(keys, "-P -2d -A none"), keygen(keys, "-f KSK -P -2d -A none"),
            keygen(keys, "-f KSK -P -900d -A -900d"), keygen(keys, "-f KSK -P -1d -A -1d")]
    deleted = [keygen(keys, f"-a {algorithm} -P -900d -A -900d -I -400d -D -390d") for algorithm in [7, 14, 16] + [13] * 14]
    (keys / f"{deleted[1]}.private").unlink()
    keygen(keys, "-f KSK", f"sub.{ZONE}")
    assert gtm.ctl("dnssec", "import", ZONE, *keys.iterdir()).count("the key is deleted") == len(deleted)
    keygen(keys, "-G")
    (keys / "rndc.key").write_text('key "rndc-key" {};')
    gtm.ctl("dnssec", "import", f"{ZONE.upper()}.", keys)
    gtm.load(policy="files")
    assert gtm.tags() == {tag_of(stem) for stem in used} and gtm.signers() == {tag_of(signing)}
    assert gtm.signers("DNSKEY") == {tag_of(stem) for stem in used[-2:]}

    unsupported = keygen(keys, "-a 14")
    assert f"{unsupported}.key: expected RSASHA256" in gtm.ctl("dnssec", "import", ZONE, keys, status=1)
    (keys / f"{signing}.private").write_text((keys / f"{used[1]}.private").read_text())
    assert f"{signing}.private: the private key does not match" in gtm.ctl("dnssec", "import", ZONE, keys / signing, status=1)
    (keys / f"{signing}.private").write_text("")
    assert f"{signing}.private is empty" in gtm.ctl("dnssec", "import", ZONE, keys / signing, status=1)


def test_a_key_without_its_private_file_is_not_another_signers(tmp_path, gtm):
    keys = tmp_path / "keys"
    retired, zsk, standby, _ = (keygen(keys, options) for options in (
        "-P -99d -A -98d -I -1d -D +9d", "-P -9d -A -1d", "-P -2d -A none", "-f KSK -P -99d -A -99d"))
    (keys / f"{retired}.private").unlink()
    output = gtm.ctl("dnssec", "import", ZONE, keys)
    assert f"{retired}.private is missing" in output and f"{standby}.private has no Activate time" in output
    gtm.load(policy="files")
    assert tag_of(retired) in gtm.tags() and gtm.signers() == {tag_of(zsk)}
    assert {cds.to_text() for cds in gtm.records("CDS")} == gtm.ds() and not gtm.report()["has_other_signer"]
    gtm.load(policy="ksk-and-zsk", **FAST)
    until(lambda: gtm.signers() == {tag_of(standby)}, "the standby key has taken over")
    assert gtm.records("CDS")


def test_import_needs_a_private_ksk_unless_files_are_named(tmp_path, gtm):
    keys = tmp_path / "keys"
    offline, *_ = (keygen(keys, options) for options in ("-f KSK", "", "-f KSK -P -2d -A none", "-f KSK -P -9d -A -9d -I -1d"))
    (keys / f"{offline}.private").unlink()
    assert "no active KSK" in gtm.ctl("dnssec", "import", ZONE, keys, status=1)
    assert "warning: no active KSK" in gtm.ctl("dnssec", "import", ZONE, *keys.glob("*.key"))


def test_import_follows_the_state_files_of_dnssec_policy(tmp_path, stack, gtm):
    """The first KSK is past its Delete time, but stays in use until the parent has its successor's DS."""
    keys = tmp_path / "bind"
    old, zsk, removed = (keygen(keys, options) for options in ("-f KSK -P -400d -A -400d", "-P -9d -A -9d", "-P -99d -A -99d"))
    tool(keys, "dnssec-settime", *"-s -g omnipresent -k omnipresent -9d -z omnipresent -9d".split(), zsk)
    tool(keys, "dnssec-settime", *"-s -g omnipresent -k omnipresent -400d -r omnipresent -400d -d omnipresent -400d".split(), old)
    tool(keys, "dnssec-settime", *"-s -g hidden -k hidden -1d -z hidden -1d".split(), removed)
    bind = Bind(keys, stack, "keys { ksk lifetime 370d algorithm 13; zsk lifetime 90d algorithm 13; };")
    until(lambda: len(bind.tags()) == 3, "named has started the KSK rollover")
    assert removed in gtm.ctl("dnssec", "import", ZONE, keys)
    gtm.load(policy="files")
    assert gtm.tags() == bind.tags() and tag_of(old) in gtm.signers("DNSKEY") and gtm.signers() == bind.signers()


@pytest.mark.parametrize("algorithm", [8, 13, 15])
def test_import_matches_knots_pem_files_to_dnskey_records(tmp_path, stack, gtm, algorithm):
    knot, server, records = tmp_path / "knot", Signer(), tmp_path / "dnskeys"
    server.port = free_port()
    for zone, role in ((ZONE, "ksk=yes"), (ZONE, "ksk=no"), ("other.test", "ksk=yes")):
        last = tool(knot, "keymgr", "-D", knot / "keys", zone, "generate", role, f"algorithm={algorithm}")
    (knot / "zone").write_text(TEXT)
    (knot / "knot.conf").write_text(
        f"server:\n  listen: 127.0.0.1@{server.port}\n  rundir: {knot}\ndatabase:\n  storage: {knot}\n"
        f"policy:\n  - id: own\n    manual: on\n"
        f"zone:\n  - domain: {ZONE}\n    file: {knot}/zone\n    dnssec-signing: on\n    dnssec-policy: own\n")
    knotd = stack.enter_context(subprocess.Popen(["knotd", "-c", knot / "knot.conf"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    stack.callback(knotd.kill)
    until(lambda: "RRSIG" in (knot / "zone").read_text(), "knotd has signed the zone", 60)
    until(server.signers, "knotd serves the zone")
    assert f"{last}.pem: a PEM file" in gtm.ctl("dnssec", "import", ZONE, knot / f"keys/keys/{last}.pem", status=1)
    records.write_text(tool(knot, "dig", "@127.0.0.1", "-p", server.port, "+multiline", "+dnssec", ZONE, "DNSKEY"))
    assert "no PEM file has the key" in gtm.ctl("dnssec", "import", ZONE, knot / f"keys/keys/{last}.pem", "--dnskeys", records, status=1)
    for source in (records, knot / "zone"):
        assert "skipped 1 PEM" in gtm.ctl("dnssec", "import", ZONE, knot / "keys", "--dnskeys", source)
    command = ("dnssec", "import", ZONE, knot / "keys", "--dnskeys", records)
    for client in ("dig", "dig +multi", "dig +short", "dig +short +multi", "kdig", "kdig +multi", "kdig +short"):
        text = tool(knot, *client.split(), "@127.0.0.1", "-p", server.port, "+dnssec", ZONE, "DNSKEY")
        for encoded in (text, "\ufeff" + text.replace("\n", "\r\n") + "\r\n"):
            records.write_bytes(encoded.encode())
            assert "skipped 1 PEM" in gtm.ctl(*command), client
    zsk, ksk = sorted(key_text(key) for key in server.records("DNSKEY"))
    for line in (f"@ DNSKEY {ksk}!", f"@ DNSKY {ksk}", f"@ DNSKEY ( {ksk}", f") DNSKEY {ksk}", "@ DNSKEY 257 3", "$INCLUDE ksk", "two words"):
        records.write_text(f"@ DNSKEY {zsk}\n\n; the KSK\n{line}\n@ NS ns.example.net.\n")
        assert f"{records}:4: expected a DNS record" in gtm.ctl(*command, status=1), line
    records.write_text(zsk)
    assert "no active KSK" in gtm.ctl(*command, status=1)
    gtm.load(policy="files")
    assert gtm.records("DNSKEY") == server.records("DNSKEY")
    assert (gtm.signers(), gtm.signers("DNSKEY")) == (server.signers(), server.signers("DNSKEY"))
