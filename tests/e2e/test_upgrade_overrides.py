# SPDX-License-Identifier: Apache-2.0
"""An override or incident that a GTM has acknowledged survives a binary upgrade that had already begun."""
import concurrent.futures
import os
import socket

import pytest

from cluster import CLIENTS
from conductor import ask
from stall import stalled
from wait import until


def relay(source: socket.socket, target: socket.socket) -> None:
    message, fds, _, _ = socket.recv_fds(source, 1 << 20, 250)
    socket.send_fds(target, [message], fds)
    for fd in fds:
        os.close(fd)


@pytest.fixture
def takeover_sockets():
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener, \
            socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as to_old:
        listener.settimeout(60)
        to_old.settimeout(60)
        yield listener, to_old


def test_an_override_during_an_upgrade_is_kept_or_refused(empty_cluster, takeover_sockets):
    """The test relays the hand-over, so that it can send commands between the steps."""
    cluster, (listener, to_old) = empty_cluster.three_regions(edges=1, gtms=1), takeover_sockets
    gtm = cluster.gtms["gtm-1"]
    # With manual failback, a starting process has state of its own to save.
    gtm.config["dns"]["zones"][0]["steer"][0].update(policy="failover", regions=["eu-west", "us-east"], failback="manual")
    gtm.write_config()
    gtm.start()
    old, path = gtm.process, gtm.config["process"]["upgrade_socket"]
    os.rename(path, f"{path}2")
    listener.bind(path)
    listener.listen()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        started = pool.submit(gtm.start)
        with listener.accept()[0] as to_new:
            to_new.settimeout(60)
            cluster.override("gtm-1", "eu-west", "down")
            to_old.connect(f"{path}2")
            relay(to_new, to_old)
            assert to_old.recv(1, socket.MSG_PEEK)  # the old process knows of its successor
            refusal = cluster.override("gtm-1", "us-east", "down", status=1)
            relay(to_old, to_new)
            assert to_new.recv(1, socket.MSG_PEEK)  # the new process has read its files
            ask(cluster, "gtm-1", "POST", "/drill", do="open-incident", reason="INC-212")
            relay(to_new, to_old)
        started.result()
    assert "a binary upgrade is in progress" in refusal
    assert old.wait(30) == 0
    listed = cluster.override("gtm-1")
    assert "eu-west" in listed and "us-east" not in listed
    assert ask(cluster, "gtm-1", "GET", "/drill")["incident"]["reason"] == "INC-212"


def test_the_new_process_steers_at_once_by_the_members_that_the_old_one_knew(empty_cluster):
    cluster = empty_cluster
    cluster.add_region("eu-west", 1)
    gtm, edge = cluster.add_gtm("gtm-1"), cluster.edges["eu-west-1"]
    cluster.start().settle()
    old, saved = gtm.process, gtm.folder / "identity/remembered"
    until(saved.exists, "the periodic save has run")
    saved.unlink()
    with stalled(edge):
        gtm.start()
        assert old.wait(60) == 0
        assert cluster.region_for(CLIENTS["eu-west"]) == "eu-west"
