# SPDX-License-Identifier: Apache-2.0
"""`--check` refuses a `primary` that cannot work."""
import pytest
import yaml

from primary_site import PrimarySite
from program import run_tool
from rescue_site import EU


@pytest.fixture(scope="module")
def valid(tmp_path_factory):
    site = PrimarySite(tmp_path_factory.mktemp("config"), {"eu-west": 1})
    site.stop()
    edge = site.edges[EU]
    edge.config["pools"].append({"name": "patroni", "origins": [{"address": "127.0.0.1:8008"}]})
    edge.config["services"][0]["primary"]["pool"] = "patroni"
    edge.write_config()
    assert "warning" not in run_tool("meridian-edge", "--check", edge.path)
    return edge.path.read_text()


def many_services(config, service):
    config["services"] += [service | {"name": f"s{i}", "hosts": [f"s{i}.example"]} for i in range(250)]


@pytest.mark.parametrize("change, message", [
    (lambda config, _: config.pop("cluster"), "`primary` needs a cluster"),
    (lambda config, _: config["listeners"].pop(), "`primary` needs a listener with `rescue: true`"),
    (lambda _, service: service.update(rescue=False), "`rescue: false` forbids"),
    (lambda _, service: service["primary"].update(pool="patron"), "patroni"),
    (lambda _, service: service["primary"].update(path="primary"), 'begins with "/"'),
    (lambda _, service: service["primary"].pop("path"), "path"),
    (lambda _, service: service.update(routes=[{"respond": {"status": 204}}]), "no route of this service has `proxy`"),
    (lambda _, service: service["routes"].append({"path": "/a", "respond": {"status": 204}, "primary": "write"}),
     "only to a route with `proxy`"),
    (lambda _, service: (service.pop("primary"), service["routes"][0].update(primary="read")), "needs the service's"),
    (many_services, "251 services with `primary`"),
])
def test_check_names_the_cause(valid, tmp_path, change, message):
    config = yaml.safe_load(valid)
    change(config, config["services"][0])
    (tmp_path / "edge.yaml").write_text(yaml.safe_dump(config))
    assert message in run_tool("meridian-edge", "--check", tmp_path / "edge.yaml", status=78)
