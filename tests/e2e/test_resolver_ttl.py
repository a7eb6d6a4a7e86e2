# SPDX-License-Identifier: Apache-2.0
"""resolver.max_ttl limits how long an answer is used. Newer c-ares has a cache that must not extend it."""
from name_server import NameServer
from one_edge import OneEdge
from wait import until


def test_a_name_with_a_long_ttl_is_resolved_again_after_max_ttl(tmp_path):
    names = NameServer(ttl=3600)
    edge = OneEdge(tmp_path, resolver={"servers": names.address, "max_ttl": "1s"})
    host, port = edge.origin.address.split(":")
    names.records["app.test", "A"] = [host]
    names.records["app.test", "AAAA"] = ["::1"]  # an empty answer without an SOA record is never cached
    edge.program.config["pools"][0]["origins"] = f"app.test.:{port}"
    edge.program.write_config()
    try:
        edge.start()
        before = names.asked
        until(lambda: names.asked >= before + 4, "the name is resolved twice more", 60)
    finally:
        edge.stop()
        names.stop()
