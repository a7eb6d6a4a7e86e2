# SPDX-License-Identifier: Apache-2.0
"""5,000 signed names with endpoints in 64 regions: addresses, resolved host names, nested names and rules."""
import json
import signal

from name_server import NameServer
from program import run_tool
from signed_site import ZONE, SignedSite, ask
from wait import until

N_NAMES, N_REGIONS = 5000, 64


def ip(i: int, place: int) -> str:
    return f"127.{place}.{i // 250}.{i % 250 + 1}"


def steered(i: int) -> dict:
    first, second = f"r{i // 4 % N_REGIONS}", f"r{(i // 4 + 1) % N_REGIONS}"
    kinds = [
        {"endpoints": {first: [ip(i, 1), ip(i, 3)], second: [ip(i, 2)]}, "answers": 2},
        {"endpoints": {first: [f"h{i}.example.net"], second: [ip(i, 2)]}, "flatten": True},
        {"endpoints": {first: [f"n{i - 1}.{ZONE}"], second: [ip(i, 2)]}, "flatten": True},
        {"endpoints": {first: [ip(i, 1)], second: [ip(i, 2)]}, "policy": "geolocation",
         "overrides": [{"clients": ["0.0.0.0/0", "::/0"], "regions": [first, second]}]},
    ]
    return {"name": f"n{i}.{ZONE}", "policy": "failover", **kinds[i % 4]}


def test_start_failover_status_and_reload(tmp_path):
    resolver = NameServer(ttl=3600)
    resolver.records.update({(f"h{i}.example.net", "A"): [ip(i, 1)] for i in range(1, N_NAMES, 4)})
    site = SignedSite(tmp_path, "nsec", [("ECDSAP256SHA256", "-k")])
    gtm, admin = site.gtm, ["--admin", f"unix:{tmp_path}/admin.sock"]
    gtm.config["admin"]["socket"] = str(tmp_path / "admin.sock")
    gtm.config.update(steering={"default_probe": False}, state_directory=str(tmp_path))
    gtm.config["dns"]["resolvers"] = [resolver.address]
    names = gtm.config["dns"]["zones"][0]["steer"] = [steered(i) for i in range(N_NAMES)]
    gtm.config["fallback"] = {name["name"]: ["127.9.0.1"] for name in names}
    gtm.write_config()
    last = range(N_NAMES - 4, N_NAMES)

    def answer(i: int) -> list:
        return ask(site.port, f"n{i}.{ZONE}", "A").answer

    def places() -> list[str]:
        return [min(record.address for record in answer(i)[0]).split(".")[1] for i in last]

    def status() -> dict:
        return json.loads(run_tool("meridianctl", "status", "--json", *admin, deadline_s=120))

    try:
        site.start()
        until(lambda: all(target[family]["state"] != "pending" for target in status()["targets"] for family in ("a", "aaaa")),
              "the host names are resolved", 120, 1)
        assert places() == ["1"] * 4
        run_tool("meridianctl", "override", next(iter(names[-1]["endpoints"])), "down", *admin)
        until(lambda: places() == ["2"] * 4, "the names fail over")
        assert "fully validated" in site.delv(names[-2]["name"], "A")
        overview = status()["overview"]
        assert len(overview["services"]) + overview["services_left_out"] == N_NAMES
        assert sum(region["state"] != "up" for region in overview["regions"].values()) == 1

        signed = answer(0)
        names[3]["ttl"] = "7s"
        gtm.write_config()
        gtm.signal(signal.SIGHUP)
        until(lambda: answer(3)[0].ttl == 7, "the reload", 120)
        assert len(signed) == 2 and answer(0) == signed, "unchanged answers keep their signatures"
        assert places() == ["2"] * 4
    finally:
        site.stop()
        resolver.stop()
