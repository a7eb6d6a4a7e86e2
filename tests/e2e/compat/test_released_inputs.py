# SPDX-License-Identifier: Apache-2.0
"""Whatever the release starts with, the current build starts with, by a binary upgrade of the running release."""
import functools

import pytest

from released_inputs import SERVICES, UNREPORTABLE_SERVICES, ZONES, edge_with, gtm_with
from versions import CURRENT, EDGE, GTM, RELEASED, ReleasedCluster, stop

IS_FIRST_RELEASE = "allow_unsigned" not in RELEASED.run(GTM, "--print-config-help").stdout
released_gtm = functools.partial(gtm_with, has_default_probe=not IS_FIRST_RELEASE)


def is_accepted(program, daemon):
    done = RELEASED.run(program, "--check", daemon.path)
    assert done.returncode in ((0,) if IS_FIRST_RELEASE else (0, 78)), done.stderr
    return done.returncode == 0


@pytest.mark.parametrize("program, build, cases", [(GTM, released_gtm, ZONES), (EDGE, edge_with, SERVICES)], ids=["gtm", "edge"])
def test_binary_upgrade(tmp_path, program, build, cases):
    accepted = [name for name in cases if is_accepted(program, build(tmp_path, name))]
    assert accepted
    daemon = RELEASED.start(build(tmp_path, *accepted))
    old = daemon.process
    assert CURRENT.run(program, "--check", daemon.path).returncode == 0
    if program == GTM:
        daemon.config["steering"]["default_probe"] = False  # nothing listens at the static addresses
    CURRENT.start(daemon)
    assert old.wait(60) == 0
    stop(daemon)


def test_a_zone_that_lost_its_signatures(tmp_path):
    gtm = released_gtm(tmp_path, "spelling")
    gtm.config["state_folder"] = "."
    gtm.config["dns"]["zones"][0]["dnssec"] = {"keys": ".", "policy": "csk"}
    stop(RELEASED.start(gtm))
    del gtm.config["dns"]["zones"][0]["dnssec"]
    gtm.write_config()
    assert CURRENT.run(GTM, "--check", gtm.path).returncode == (0 if is_accepted(GTM, gtm) else 78)


def test_a_released_gtm_steers_to_an_edge_with_invalid_entries(tmp_path):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1}, 1)
    edge = cluster.edges["eu-west-1"]
    edge.config["services"][:0] = UNREPORTABLE_SERVICES
    edge.write_config()
    try:
        if is_accepted(EDGE, edge):
            stop(edge.start())
        CURRENT.assign(edge)
        cluster.start().settle()
        assert CURRENT.ctl(edge, "status").count("runs with an invalid entry") == 2
    finally:
        cluster.stop()
