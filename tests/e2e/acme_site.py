# SPDX-License-Identifier: Apache-2.0
"""A cluster with an authority before it: Debian's pebble, which asks a validating unbound, which asks our GTMs.

The zone is signed, and has a name for each edge, so that the authority comes to that very one."""
import json
import os
import signal
import socket
import ssl
import subprocess

from clients import curl, dig
from cluster import ZONE_NAME, Cluster
from ports import free_port
from program import Program
from wait import until

UNBOUND = """\
server:
  directory: "{folder}"
  chroot: ""
  username: ""
  pidfile: ""
  use-syslog: no
  interface: 127.0.0.1@{port}
  do-not-query-localhost: no
  module-config: "validator iterator"
  qname-minimisation-strict: yes
  aggressive-nsec: yes
  trust-anchor-file: "{anchor}"
stub-zone:
  name: "{zone}"
"""


def host_of(edge: str) -> str:
    return f"{edge}.edges.{ZONE_NAME}"


class AcmeCluster(Cluster):
    def __init__(self, folder, sizes: dict[str, int], gtms: int = 2):
        super().__init__(folder)
        self.others: dict[str, subprocess.Popen] = {}
        self.roots = folder / "roots.pem"
        self.ca_port = free_port()
        for region, size in sizes.items():
            self.add_region(region, size)
        for number in range(1, gtms + 1):
            self.add_gtm(f"gtm-{number}")
        self._sign()
        for edge in self.edges.values():
            edge.config.update(workers=1, state_directory=str(edge.folder))
            edge.config["pools"][0]["health_check"].update(interval="2s", timeout="5s")
            edge.write_config()

    def _sign(self) -> None:
        keys = self.folder / "zone-keys"
        keys.mkdir()
        subprocess.run(["ldns-keygen", "-a", "ECDSAP256SHA256", "-k", ZONE_NAME], cwd=keys, check=True, capture_output=True)
        self.anchor = next(keys.glob("*.key"))
        with open(self.folder / "zone", "a") as zone:
            zone.writelines(f'_acme-challenge{host} 0 IN TXT "acme"\n' for host in ("", ".mail", ".shop"))
            zone.writelines(f"{host_of(edge)}. IN A {self.address[edge]}\n" for edge in self.edges)
        for gtm in self.gtms.values():
            gtm.config["dns"]["zones"][0].update(dnssec={"keys": str(keys)}, acme=[
                {"hosts": [ZONE_NAME]}, {"hosts": [f"shop.{ZONE_NAME}"], "regions": ["eu-west"]}])
            gtm.write_config()

    # -- the authority -------------------------------------------------------------------------

    def _run(self, *words: object, **env: str) -> None:
        with open(self.folder / f"{words[0]}.log", "ab") as log:
            self.others[str(words[0])] = subprocess.Popen(list(map(str, words)), env={**os.environ, **env},
                                                          stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def _start_resolver(self) -> str:
        port, config = free_port(), self.folder / "unbound.conf"
        config.write_text(UNBOUND.format(folder=self.folder, port=port, anchor=self.anchor, zone=ZONE_NAME)
                          + "".join(f"  stub-addr: {self.address[gtm]}@{self.ports.dns}\n" for gtm in self.gtms))
        self._run("unbound", "-d", "-c", config)
        until(lambda: "ad" in dig(f"127.0.0.1:{port}", ZONE_NAME, "SOA", "+rec").flags, "unbound validates the zone")
        return f"127.0.0.1:{port}"

    def start_authority(self, life_s: int = 90 * 86400) -> None:
        """After the GTMs. It validates each order anew, and refuses one nonce in four."""
        own, manage, config = self.authority.issue("localhost"), free_port(), self.folder / "pebble.json"
        config.write_text(json.dumps({"pebble": {
            "listenAddress": f"127.0.0.1:{self.ca_port}", "managementListenAddress": f"127.0.0.1:{manage}",
            "certificate": own["certificate"], "privateKey": own["key"],
            "httpPort": self.ports.http, "tlsPort": self.ports.https, "certificateValidityPeriod": life_s}}))
        self._run("pebble", "-strict", "-config", config, "-dnsserver", self._start_resolver(),
                  PEBBLE_VA_NOSLEEP="1", PEBBLE_WFE_NONCEREJECT="25", PEBBLE_AUTHZREUSE="0")
        self.roots.write_text(until(lambda: curl(f"https://localhost:{manage}/roots/0", "--cacert", str(self.authority.ca)).body,
                                    "pebble has its root", 120, 0.2))

    def stop(self) -> None:
        super().stop()
        for process in self.others.values():
            process.kill()
            process.wait()

    # -- edges ---------------------------------------------------------------------------------

    def want(self, edge: Program, *certificates: dict, **acme: object) -> Program:
        """These, and no others, from now on."""
        edge.config["acme"] = {
            "directory": f"https://localhost:{self.ca_port}/dir", "directory_ca": str(self.authority.ca), "roots": str(self.roots),
            "agree_to_terms": True, "contact": f"ops@{ZONE_NAME}", "propagation_delay": "1s", "retry": "1s",
            "certificates": json.loads(json.dumps(certificates)), **acme}
        edge.config["listeners"][1]["tls"]["certificates"] = [{"acme": wanted["name"]} for wanted in certificates]
        edge.write_config()
        if edge.alive():
            edge.signal(signal.SIGHUP)
        return edge

    def serial(self, edge: Program, host: str) -> str:
        """Of what a client gets who trusts the authority; an OSError if he does not take it."""
        with socket.create_connection((self.address[edge.name], self.ports.https), 20) as plain:
            with ssl.create_default_context(cafile=self.roots).wrap_socket(plain, server_hostname=host) as tls:
                return tls.getpeercert()["serialNumber"]

    def shared(self, edges, host: str, but: str = "") -> str:
        """Waits until all these serve one certificate for the host."""
        def one() -> str:
            serial, = {self.serial(edge, host) for edge in edges}
            return serial if serial != but else ""
        return until(one, f"one new certificate for {host}", 180, 0.2)

    def standing(self, edge: Program, name: str) -> dict:
        return {row["name"]: row for row in self.status(edge.name)["certificates"]["acme"]}[name]
