# SPDX-License-Identifier: Apache-2.0
"""nginx's keepalive_time and keepalive_requests become the limits of a listener."""
import yaml

from program import run_tool


def test_the_limits_are_inherited_and_an_upstreams_are_reported(tmp_path):
    (tmp_path / "nginx.conf").write_text("""events {} http { keepalive_time 1h; keepalive_requests 1000;
        upstream app { server 127.0.0.1:8000; keepalive_requests 7; }
        server { listen 8080; location / { proxy_pass http://app; } }
        server { listen 8081; keepalive_requests 0; keepalive_time 90s; location / { proxy_pass http://app; } } }""")
    out = run_tool("meridianctl", "import", "nginx", tmp_path / "nginx.conf")
    config, _, findings = out.partition("\nnginx.conf:")
    (tmp_path / "edge.yaml").write_text(config)
    run_tool("meridian-edge", "--check", tmp_path / "edge.yaml")
    limits = [(listener["max_connection_age"], listener["max_connection_requests"]) for listener in yaml.safe_load(config)["listeners"]]
    assert limits == [("1h", 1000), ("90s", 1)]
    assert "limits only client connections" in findings
