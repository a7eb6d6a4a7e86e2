# SPDX-License-Identifier: Apache-2.0
"""Seeded random servers: the imported edge selects the same location, and sends the same URI, as nginx."""
import itertools
import random

import pytest

from differential import assert_same
from scenario import Case, Request

PREFIXES = ["/", "/a", "/a/", "/a/b", "/a/b/", "/a/b/c/", "/b/", "/b/c"]
REGEXES = [r"~ \.x$", r"~* \.Y$", "~ ^/a/b", "~ /c/", "~ ^/b/(.*)"]
REWRITES = ["^/r/(.*)$ /a/$1 last", "^/r/(.*)$ /$1", "^/r/b /b/c.x?n=1 last", "^/r/(.)/(.*) /$1/$2?p=$1 redirect"]
TARGETS = ["/", "/a", "/a/", "/ab", "/a/b", "/a/b/", "/a/b/c", "/a/b/c/d", "/a/f.x", "/a/b/f.y", "/a/b/c/f.x", "/b",
           "/b/c.x?q=1", "/b/f", "/z.y", "/%61/b/", "/a//b/../f", "/r/b/f.x?q=1", "/r/b/c/d", "/r/f"]


def content(rng, ids):
    number = next(ids)
    action = f'return 200 "{number} $uri $args";' if rng.random() < 0.5 else "proxy_pass http://app.internal:80;"
    return f"add_header X-Location {number} always; {action}"


def locations(rng, ids, parent):
    inside = [path for path in PREFIXES if path.startswith(parent or "/") and path != parent]
    lines = []
    for path in rng.sample(inside, rng.randint(0, min(len(inside), 2 if parent else 6))):
        modifier = rng.choice(["", "", "= "] + ([] if parent else ["^~ "]))
        nested = locations(rng, ids, path) if modifier != "= " and not parent and rng.random() < 0.4 else ""
        lines.append(f"location {modifier}{path} {{ {content(rng, ids)}\n{nested} }}")
    lines += [f"location {regex} {{ {content(rng, ids)} }}" for regex in rng.sample(REGEXES, rng.randint(0, 2))]
    rng.shuffle(lines)
    return "\n".join(lines)


@pytest.mark.parametrize("seed", range(3))
def test_location_precedence(tmp_path, seed):
    rng, ids = random.Random(seed), itertools.count()
    hosts = [f"s{i}.example.com" for i in range(12)]
    file = tmp_path / "generated.conf"
    file.write_text("".join(f"server {{\nlisten 80; server_name {host}; root /var/www/empty;\n"
                            f"rewrite {rng.choice(REWRITES)};\n{locations(rng, ids, '')}\n}}\n" for host in hosts))
    print(file.read_text())
    assert_same(Case(file, [Request(f"http://{host}{target}") for host in hosts for target in TARGETS],
                     files={"/var/www/empty/index.html": "index"}))
