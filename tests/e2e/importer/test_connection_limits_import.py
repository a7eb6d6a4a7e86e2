# SPDX-License-Identifier: Apache-2.0
"""nginx's keepalive_time and keepalive_requests become the limits of a listener."""
import yaml

from program import run_tool

PROXY = "location / { proxy_pass http://app; }"


def imported(tmp_path, http: str, upstream: str = "") -> tuple[list, list[str]]:
    """Each listener's limits, and the warnings about them."""
    (tmp_path / "nginx.conf").write_text(f"events {{}} http {{ upstream app {{ server 127.0.0.1:8000; {upstream} }}\n{http} }}")
    config, _, findings = run_tool("meridianctl", "import", "nginx", tmp_path / "nginx.conf").partition("\nnginx.conf:")
    (tmp_path / "edge.yaml").write_text(config)
    run_tool("meridian-edge", "--check", tmp_path / "edge.yaml")
    return ([(one.get("max_connection_age"), one.get("max_connection_requests")) for one in yaml.safe_load(config)["listeners"]],
            [line for line in findings.splitlines() if "warning" in line and "keepalive_" in line])


def test_the_limits_are_inherited(tmp_path):
    assert imported(tmp_path, f"""keepalive_time 1h; keepalive_requests 1000; server {{ listen 8080; {PROXY} }}
        server {{ listen 8081; keepalive_requests 0; keepalive_time 90; {PROXY} }}
        server {{ listen 8082; keepalive_time 0; {PROXY} }}
        server {{ listen 8083; keepalive_time 10y; {PROXY} }}""") == ([("1h", 1000), ("90s", 1), ("1ms", 1000), (None, 1000)], [])


def test_a_limit_of_an_upstream_or_a_location_is_a_warning(tmp_path):
    limits, warnings = imported(tmp_path, "server { listen 8080; location / { keepalive_time 5s; proxy_pass http://app; } }",
                                "keepalive_requests 7; keepalive_time 1h;")
    assert limits == [(None, None)] and len(warnings) == 2 and all("limits only client connections" in line for line in warnings)


def test_the_default_server_sets_a_shared_listeners_limit(tmp_path):
    limits, (warning,) = imported(tmp_path, f"""server {{ listen 8080; {PROXY} }}
        server {{ listen 8080; server_name a.example; keepalive_requests 1; {PROXY} }}""")
    assert limits == [(None, None)] and "default server" in warning
