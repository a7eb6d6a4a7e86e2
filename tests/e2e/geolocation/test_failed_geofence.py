# SPDX-License-Identifier: Apache-2.0
"""A geofence without a working region keeps its clients inside, and does not affect a resolver's other clients."""
import contextlib
import subprocess

import dns.exception
import dns.flags
import dns.rcode
import pytest

from ports import free_port
from signed_site import ZONE, ask
from test_geolocation_policy import DE, EU, FALLBACK, FRANCE, GERMANY, JAPAN, WORLD, address_of, answers, ctl, explain, make_site, running
from wait import until

REGIONS = [{"name": "world", "static_addresses": [WORLD]}, {"name": "eu", "static_addresses": [EU]},
           {"name": "de", "static_addresses": [DE]}, {"name": "empty", "addresses": ["127.9.0.0/24"]}]
FENCES = [{"countries": ["DE"], "regions": ["empty", "de", "eu"], "strict": True},
          {"countries": ["FR"], "regions": ["empty"], "strict": True}]
CLIENTS = GERMANY, FRANCE, JAPAN
NULL = "0.0.0.0"


def fenced(policy: str) -> dict:
    default = [{"clients": ["0.0.0.0/0", "::/0"], "regions": ["world"]}] if policy == "geolocation" else []
    return {"service": "web", "policy": policy, "ttl": "1s", "answers": 4, "https": {}, "overrides": FENCES + default}


@contextlib.contextmanager
def powerdns(site):
    port = free_port()

    def is_ready() -> bool:
        with contextlib.suppress(OSError, dns.exception.Timeout):
            return ask(port, ZONE, "SOA").rcode() == dns.rcode.NOERROR
        return False

    with subprocess.Popen(
            ["pdns_recursor", f"--config-dir={site.folder}", "--socket-dir=.", "--local-address=127.0.0.1", f"--local-port={port}",
             f"--forward-zones={ZONE}={site.server}", "--hint-file=no", "--dnssec=off", "--security-poll-suffix=", "--threads=1",
             "--dont-query=", "--use-incoming-edns-subnet=yes", f"--edns-subnet-allow-list={ZONE}", "--disable-syslog",
             "--network-timeout=5000"], cwd=site.folder, stdout=subprocess.DEVNULL) as process:
        try:
            until(is_ready, "PowerDNS answers")
            yield port
        finally:
            process.kill()


@pytest.mark.parametrize("denial", ["nsec", "compact"])
def test_only_the_clients_of_a_failed_geofence_are_affected(tmp_path, denial):
    names = {"app": fenced("failover"), "all": fenced("all"), "geo": fenced("geolocation"),
             "weighted": fenced("weighted") | {"weights": {"world": 1, "de": 0, "eu": 0, "empty": 0}},
             "parent": {"endpoints": {"world": [f"app.{ZONE}"]}, "flatten": True}}
    with running(make_site(tmp_path, names, denial, regions=REGIONS)) as site, powerdns(site) as pdns:
        unbound = site.resolver()
        assert answers(site, clients=CLIENTS) == [DE, NULL, WORLD]
        ctl(site, "override", "de", "down")
        until(lambda: answers(site, clients=CLIENTS) == [EU, NULL, WORLD], "the geofence fails over")
        ctl(site, "override", "eu", "down")
        until(lambda: answers(site, clients=CLIENTS) == [DE, NULL, WORLD], "the geofence fails open")
        assert "fail open" in explain(site, GERMANY) and "EDE 18" in explain(site, FRANCE)

        for name in (f"{label}.{ZONE}" for label in (*names, "alias")):
            refused = ask(site.port, name, "A", FRANCE)
            assert {rrset.ttl for rrset in refused.answer} == {1}, name
            assert [option.scopelen for option in refused.options if option.otype == 8] == [16], name
            for resolver in unbound, pdns:
                for client, expected in 2 * [(FRANCE, NULL), (JAPAN, WORLD), (GERMANY, DE)]:
                    response = ask(resolver, name, "A", client)
                    assert address_of(response) == expected, (resolver == pdns, name, client)
                    assert resolver == pdns or response.flags & dns.flags.AD, response
            assert ask(unbound, name, "AAAA", FRANCE).flags & dns.flags.AD, name
        for client, hint in (FRANCE, None), (JAPAN, WORLD), (GERMANY, DE):
            response = ask(unbound, f"app.{ZONE}", "HTTPS", client)
            assert response.flags & dns.flags.AD and response.answer, response
            assert [ip for ip in (DE, EU, WORLD) if ip in response.to_text()] == ([hint] if hint else [])

        ctl(site, "override", "world", "down")
        until(lambda: "fail open" in explain(site, JAPAN), "the whole name fails open")
        assert answers(site, clients=CLIENTS[:2]) == [DE, NULL]


def test_a_name_without_any_address_fails_for_all_clients_alike(tmp_path):
    """SERVFAIL lets the resolver try another GTM."""
    steer = {"service": "web", "regions": ["empty"], "https": {}, "overrides": FENCES[1:]}
    site = make_site(tmp_path, {"app": steer, "bare": steer}, regions=REGIONS, fallback={f"app.{ZONE}": [FALLBACK]})
    with running(site):
        assert answers(site, "bare", (FRANCE, JAPAN)) == ["SERVFAIL", "SERVFAIL"]
        assert answers(site, "app", (FRANCE, JAPAN)) == [NULL, FALLBACK]
        assert FALLBACK not in ask(site.port, f"app.{ZONE}", "HTTPS", FRANCE).to_text()
        assert ask(site.resolver(), f"app.{ZONE}", "A", FRANCE).flags & dns.flags.AD
