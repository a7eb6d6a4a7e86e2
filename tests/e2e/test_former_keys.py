# SPDX-License-Identifier: Apache-2.0
"""A key's former name is an error that gives the current one, except in a stored revision."""
import json
import re

import pytest
import yaml

from change_site import config_tool
from cluster import Cluster
from program import run_tool

# Each key is written "former>current".
EDGE = """
acme: {settle>propagation_delay: 3s, directory: "https://127.0.0.1:1/", agree_to_terms: true,
       certificates: [{name: web, hosts: example.test}]}
purge: {keep>retention: 2h}
limits: {request_head>request_header_size: 8KiB, request_fields>request_header_count: 50, lag>max_queue_delay: 2s,
         response_head>response_header_size: 8KiB, response_fields>response_header_count: 60}
stores: [{name: main, memory: 16MiB}]
listeners: [{name: web, address: "127.0.0.1:8080"},
            {name: secure, address: "127.0.0.1:8443", tls: {certificates: [{acme: web}]}}]
pools:
  - &pool
    name: app
    origins: ["127.0.0.1:3000"]
    breaker>circuit_breaker: {requests: 7}
    outliers>outlier_detection: {consecutive_5xx: 3}
    panic_below>panic_threshold: 10
  - {<<: *pool, name: breaker}
guards:
  name: login
  access: {name: pit, action: tarpit, clients: 192.0.2.0/24, hold>tarpit_delay: 1s, max_held>tarpit_max_clients: 5}
  limits: [{name: slow, key: all, rate: 1/s, announce>ratelimit_headers: always}]
  ask>forward_auth: {pool: breaker, path: /verify, when_unheard>on_error: pass}
services:
  - name: web
    hosts: example.test
    guards: login
    routes:
      - proxy: {pool: app}
        compress: {codings>encodings: [gzip]}
        cache: {store: main, status_field>status_header: false, pass>hit_for_pass: 1s, requests>client_cache_control: false}
"""
GTM = """
regions: [{name: eu, static_addresses: 192.0.2.1}]
steering:
  room>spillover: {high: 90}
  health: {return_after>failback_delay: 3s}
  latency: {trial>exploration_time: 2m, trial_share>exploration_share: 2}
dns:
  listen: "127.0.0.1:5300"
  dnstap: {listener: "127.0.0.1:6000", what>messages: answers}
  zones: [{name: example.test, file: example.zone, steer: [{name: www.example.test, service: web, needs>depends_on: [db]}]}]
"""
LOCAL = "state_folder>state_directory: state\nprocess: {takeover>upgrade_socket: upgrade.sock}\n"
DRILL = "limits: {full>utilization: 50}\nabort: {full>utilization: 60, blind>observer_timeout: 9s}\n"
ZONE = "$TTL 60\n@ SOA ns admin 1 60 60 600 60\n@ NS ns\nns A 192.0.2.53\n"
PAIR = re.compile(r"(\w+)>(\w+)")
TEXTS = {"edge": EDGE, "gtm": GTM}


def renames(errors: str) -> set[tuple[str, str]]:
    return set(re.findall(r'\.yaml:\d+:\d+: the key "(\w+)" has been renamed: write "(\w+)"', errors))


@pytest.mark.parametrize("top", ["", "interpolate: true\n"], ids=["plain", "composed"])
@pytest.mark.parametrize("program", TEXTS)
def test_a_former_name_is_an_error_that_gives_the_current_one(program, top, tmp_path):
    text = top + LOCAL + TEXTS[program]
    (tmp_path / "old.yaml").write_text(PAIR.sub(r"\1", text))
    errors = run_tool(f"meridian-{program}", "--check", tmp_path / "old.yaml", status=78)
    assert renames(errors) == set(PAIR.findall(text)) and "unknown key" not in errors


def test_a_drill_file_gets_the_same_error(tmp_path):
    (tmp_path / "drill.yaml").write_text(PAIR.sub(r"\1", DRILL))
    assert renames(run_tool("meridianctl", "drill", "plan", tmp_path / "drill.yaml", status=78)) == set(PAIR.findall(DRILL))


@pytest.mark.parametrize("program", TEXTS)
def test_a_stored_revision_with_former_names_means_what_the_current_names_do(program, tmp_path):
    cluster = Cluster(tmp_path)
    cluster.add_region("eu-west", 1)
    member = cluster.add_gtm("gtm-1") if program == "gtm" else cluster.edges["eu-west-1"]
    local = {key: member.config[key] for key in ("node", "cluster", "admin")}
    member.config = local | {"state_directory": str(tmp_path / "state"), "rollout": {}}
    member.write_config()
    revision = tmp_path / "state/rollout/current"
    revision.mkdir(parents=True)
    (revision / "example.zone").write_text(ZONE)
    shown = []
    try:
        for name in r"\1", r"\2":
            (revision / f"{program}.yaml").write_text(PAIR.sub(name, TEXTS[program]))
            listed = renames(run_tool(f"meridian-{program}", "--check", "--list-invalid", member.path))
            assert listed == (set(PAIR.findall(TEXTS[program])) if name == r"\1" else set())
            member.start()
            shown.append(json.loads(config_tool(member, "show", "--json"))["config"])
            member.stop()
    finally:
        cluster.stop()
    assert shown[0] == shown[1]
    for _, current in PAIR.findall(TEXTS[program]):
        assert f"{current}:" in yaml.safe_dump(shown[0])
