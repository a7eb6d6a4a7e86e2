# SPDX-License-Identifier: Apache-2.0
"""A released edge's disk cache records no route, and has responses that nobody declared shared."""
from cache_origin import head, ok
from origin import plain
from versions import CURRENT, RELEASED, ReleasedCluster, is_hit, stop


def account(seen, peer):
    peer.sock.sendall(head("304 Not Modified") if seen.header("If-None-Match") else plain(seen.header("Cookie"), ETag='"1"'))


def test_released_records_are_hits_but_do_not_leak(tmp_path):
    site = ReleasedCluster(tmp_path, {"eu-west": 1}, gtms=0)
    edge, origin = site.edges["eu-west-1"], site.origins["eu-west-origin-1"]
    routes = edge.config["services"][0]["routes"]
    del edge.config["cluster"]
    edge.config["guards"] = [{"name": "staff", "access": [
        {"name": "key", "action": "allow", "headers": [{"name": "Staff", "value": "1"}]}, {"name": "others", "action": "deny"}]}]
    routes.append(routes[-1] | {"path": {"prefix": "/cached/staff/"}, "guards": ["staff"]})
    origin.answers |= {"/cached/me": account, "/cached/news": ok("news", Cache_Control="max-age=3600"),
                       "/cached/staff/pay": ok("salaries", Cache_Control="max-age=3600")}
    try:
        RELEASED.start(edge)
        site.wait_for_disk(edge)
        for path in "/cached/me", "/cached/news", "/cached/staff/pay":
            assert site.get(edge, path, Cookie="alice", Staff="1").status == 200
        site.wait_for_disk(edge, 3)
        stop(edge)

        CURRENT.start(edge)
        site.wait_for_disk(edge, 3)
        assert site.get(edge, "/cached/me", Cookie="bob").body == b"bob"
        assert is_hit(site.get(edge, "/cached/news")) and is_hit(site.get(edge, "/cached/staff/pay", Staff="1"))
        stop(edge)

        routes.pop()
        origin.answers["/cached/staff/pay"] = ok("sign in")
        CURRENT.start(edge)
        site.wait_for_disk(edge, 2)
        assert site.get(edge, "/cached/staff/pay").body == b"sign in"
    finally:
        site.stop()
