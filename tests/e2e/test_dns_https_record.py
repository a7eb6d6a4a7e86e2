# SPDX-License-Identifier: Apache-2.0
"""The HTTPS record of a steered name lists h3 only while the answered edges serve HTTP/3."""

import signal

import dns.dnssec
import dns.edns
import dns.message
import dns.query

from cluster import CLIENTS, WWW, ZONE_NAME, Cluster
from origin import plain
from wait import until

EU, US = CLIENTS["eu-west"], CLIENTS["us-east"]


def validated_alpn(cluster: Cluster, name: str, subnet: str) -> str:
    """Returns the alpn parameter of the client's HTTPS record, after checking the record's signature."""

    def ask(owner: str, rdtype: str) -> dns.message.Message:
        options = [dns.edns.ECSOption.from_text(subnet)]
        query = dns.message.make_query(owner, rdtype, want_dnssec=True, options=options)
        return dns.query.udp(query, cluster.address["gtm-1"], port=cluster.ports.dns, timeout=30)

    keys = ask(ZONE_NAME, "DNSKEY").answer[0]
    records, signatures = ask(name, "HTTPS").answer
    dns.dnssec.validate(records, signatures, {keys.name: keys})
    return str(records[0].to_text().split()[2])


def test_h3_follows_reloads_and_failover(empty_cluster: Cluster) -> None:
    cluster = empty_cluster
    cluster.add_region("eu-west", 1)
    cluster.add_region("us-east", 1)
    gtm, edge, port = cluster.add_gtm("gtm-1"), cluster.edges["eu-west-1"], cluster.ports.https
    with_port = f"_{port}._https.{WWW}"
    zone = gtm.config["dns"]["zones"][0]
    (cluster.folder / "dnssec").mkdir()
    zone["dnssec"] = {"keys": str(cluster.folder / "dnssec"), "policy": "csk"}
    zone["steer"][0]["https"] = {"alpn": ["h3", "h2"]}
    zone["steer"].append({"name": with_port, "service": "web", "https": {"alpn": ["h3", "h2"], "port": port}})
    gtm.write_config()
    listener = edge.config["listeners"][1]
    listener.update(http3=True, probe=False)
    edge.write_config()
    cluster.start().settle()

    def wait_for(name: str, alpn: str) -> None:
        until(lambda: validated_alpn(cluster, name, EU) == f'alpn="{alpn}"', f"{name} lists {alpn}", 60)

    def reload(**keys: object) -> None:
        listener.update(keys)
        edge.write_config()
        edge.signal(signal.SIGHUP)

    wait_for(with_port, "h3,h2")
    assert validated_alpn(cluster, with_port, US) == 'alpn="h2"'
    assert validated_alpn(cluster, WWW, EU) == 'alpn="h2"'
    assert "(eu-west-1) in eu-west does not report HTTP/3 on port 443" in " ".join(
        cluster.ctl("gtm-1", "explain", WWW, "--client", EU).split()
    )

    reload(http3=False)
    wait_for(with_port, "h2")
    reload(http3=True, public_port=443)
    wait_for(WWW, "h3,h2")

    cluster.origins["eu-west-origin-1"].answers["/health"] = plain("", "503 Service Unavailable")
    until(lambda: cluster.region_for(EU) == "us-east", "the client moves to us-east", 60)
    assert validated_alpn(cluster, WWW, EU) == 'alpn="h2"'
