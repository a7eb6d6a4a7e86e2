# SPDX-License-Identifier: Apache-2.0
"""The whole cluster from any member: /overview and its stream; meridianctl status, top and events."""
import contextlib
import copy
import http.client
import json
import re
import signal
import subprocess

import pytest

from clients import curl
from cluster import CLIENTS, WWW
from overview_site import Site
from program import BIN
from wait import until

EU, US = "eu-west-1", "us-east-1"


@pytest.fixture(scope="module")
def started(tmp_path_factory):
    with Site(tmp_path_factory.mktemp("site")) as site:
        yield site


@pytest.fixture
def site(started):
    return started.whole()


@contextlib.contextmanager
def running(site, member, *words):
    """Yields what meridianctl has printed so far, as a function."""
    path = site.folder / "printed"
    with open(path, "w") as out, subprocess.Popen([BIN / "meridianctl", *words, *site.door(member)], stdout=out, stderr=out) as tool:
        try:
            yield path.read_text
        finally:
            tool.terminate()


def stream(site, member):
    conn = http.client.HTTPConnection(site.admin(member), timeout=30)
    conn.request("GET", "/overview/stream")
    response = conn.getresponse()
    assert json.loads(next(line for line in response if line.startswith(b"data: "))[6:])["member"] == member
    return response


def test_top_at_one_edge_shows_how_requests_fare_at_another(site):
    with site.visited(EU):
        until(lambda: re.search(r"eu-west +up +1/1 +[1-9]\d* +\d+% +\d+ +7\d\.\d% +0\.0% +7\d\.\d% +2\d\.\d%( +[\d.]+ms){3}",
                                site.ctl(US, "top", "--count", 1)),
              "three hits and an error in four")
    rounds = [json.loads(line) for line in site.ctl(US, "top", "--json", "--count", 2, "--every", "100ms").splitlines()]
    assert [each["regions"]["ap-southeast"]["hit_ratio"] for each in rounds] == [None, None], "not measured is not zero"


def test_status_at_an_edge_says_who_answers_what_as_dns_does(site):
    with running(site, US, "status", "--all", "--watch") as printed:
        until(lambda: re.search(rf"{WWW} +web +eu-west +eu-west +100%", printed()), "clients stay")
        site.override("gtm-1", "eu-west", "drain", "--ramp", "0s", "--reason", "new switches")
        until(lambda: site.region_for(CLIENTS["eu-west"]) == "us-east", "DNS moves them")
        for line in (rf"{WWW} +web +eu-west +us-east +100%", r"eu-west +drained ", r"! Region eu-west is drained: .* new switches"):
            until(lambda: re.search(line, printed()), line)
    site.override("gtm-1", "eu-west", "clear", "--ramp", "0s")
    until(lambda: re.search(r"steer.override .*new switches(?s:.*)admin.change", site.ctl(US, "events")), "it is in the timeline")
    assert 'who="uid' in site.ctl("gtm-1", "events")
    for page in ("events", "overview"):
        assert not re.search(r'"who"|kind=drain', curl(f"http://{site.admin('gtm-1')}/{page}").body), "the audit log is not for readers"


def test_events_are_followed_each_once_also_over_a_restart(site):
    with running(site, US, "events", "--follow") as printed:
        until(printed, "it follows")
        site.edges[EU].kill()
        until(lambda: re.search(r'gtm-1 +warn +steer.region_down .*eu-west reason="no live edge', printed()), "the decision, and why")
        site.edges[US].kill()
        site.whole()
        until(lambda: len(re.findall(rf"{US} +info +cluster.started", printed())) == 2, "its next life")
        events = [line for line in printed().splitlines() if line[:1].isdigit()]
    assert len(events) == len(set(events))


def test_all_members_events_are_one_timeline(site):
    def reloaded(*words):
        events = [json.loads(line) for line in site.ctl("gtm-1", "events", "--json", *words).splitlines()]
        assert events == sorted(events, key=lambda event: event["at_us"])
        return {event["member"] for event in events if event["event"] == "config.loaded"}

    site.edges[EU].signal(signal.SIGHUP)
    until(lambda: EU in reloaded("--all"), "an edge's reload is seen at the GTM")
    assert reloaded("--at", EU, "--since", "1h") == {EU}
    assert not reloaded("--at", EU, "--since", "0s")
    assert curl(f"http://{site.admin(EU)}/events?after=-1").status == 400


def test_many_purges_are_one_event_and_push_no_other_out(site):
    for query in ("purge?all=1", "drain?on=0&reason=[1-2]", "purge?tag=t[1-60]"):
        curl(f"http://localhost/{query}", "-X", "POST", "--unix-socket", site.folder / US / "admin.sock")
    changes = [(event["fields"]["target"], event.get("times")) for event in site.overview(US)["events"]
               if (event["member"], event["event"]) == (US, "admin.change")]
    assert changes[-4:] == [("/purge", None), ("/drain", None), ("/drain", None), ("/purge", 60)]


def test_an_edge_whose_gtm_hangs_shows_what_it_knows_and_says_so(site):
    site.gtms["gtm-1"].signal(signal.SIGSTOP)
    try:
        overview = site.overview(EU)
        assert "steered_by" not in overview and set(overview["regions"]) == set(site.regions)
    finally:
        site.gtms["gtm-1"].kill()
    assert "! No GTM answers" in site.ctl(EU, "status")
    assert "cannot get the events of a GTM" in site.ctl(EU, "events")


def test_a_stream_at_rest_has_heartbeats(site):
    with stream(site, EU) as response:
        until(lambda: response.readline() == b": heartbeat\n", "a heartbeat", 60, 0)


@pytest.mark.parametrize("member", [EU, "gtm-1"])
def test_a_member_that_is_watched_hands_over_and_ends_well(site, member):
    program = {**site.edges, **site.gtms}[member]
    old = copy.copy(program)
    with stream(site, member) as response:
        program.start()
        assert old.wait() == 0
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            response.read()
    with stream(site, member):
        assert program.stop() == 0
