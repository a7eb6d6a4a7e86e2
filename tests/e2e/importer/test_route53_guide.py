# SPDX-License-Identifier: Apache-2.0
"""The commands of docs/guides/dns/route53.md, on a workstation and two hosts, with stand-ins for aws, ssh and systemd."""
import json
import os
import shlex

import pages
from machines import Switch, run
from program import BIN
from test_route53 import APEX, record, routed

GTMS, DESK = {"gtm-1": "192.0.2.53", "gtm-2": "198.51.100.53"}, "203.0.113.53"
# A GTM on the workstation is Route 53.
STAND_INS = """
trap 'kill -9 $(jobs -p)' EXIT
serve() { mkfifo "$1.ready"; ${enter[$1]-} meridian-gtm --ready-fd 3 "$1/gtm.yaml" 3>"$1.ready" >"$1.log" 2>&1 & head -c1 "$1.ready"; }
aws() { if [ "$2" = list-health-checks ]; then echo '{"HealthChecks": []}'; else cat export.json; fi; }
ssh() { ${enter[$1]} "${@:2}" --directory "$PWD/$1" --no-start; serve "$1"; }
meridianctl import route53 export.json --out amazon
sed -i -E '/^(admin|process|state_directory):/d' amazon/gtm.yaml
serve amazon
"""
VALIDATE = """
dig +short +time=30 @192.0.2.53 example.com DNSKEY | sed -E 's/^257 3 13 (.*)/trust-anchors { example.com. static-key 257 3 13 "\\1"; };/' >anchor
for gtm in 192.0.2.53 198.51.100.53; do for name in db www; do delv -a anchor +root=example.com @$gtm $name.example.com; done; done
"""


def test_the_guide_ends_with_one_key_on_both_gtms(tmp_path):
    (tmp_path / "export.json").write_text(json.dumps([*APEX, record("db", "A", "203.0.113.1"), *routed("www", "Weight", [1, 0])]))
    page = pages.script("docs/guides/dns/route53.md", "sh unrun").replace("ns-1.awsdns-00.com", DESK)
    with Switch() as switch:
        enter = " ".join(f"[{name}]={shlex.quote(' '.join(switch.plug(address)))}" for name, address in GTMS.items())
        script = f"declare -A enter=({enter}){STAND_INS}" + page.replace("--wait\n", "--wait --stage-wait 0s\n") + VALIDATE
        said = run([*switch.plug(DESK), "bash", "-ec", script], cwd=tmp_path, env={**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}"})
    assert "Result: same" in said and said.count("; fully validated") == 4, said
    assert len((tmp_path / "anchor").read_text().splitlines()) == 1
