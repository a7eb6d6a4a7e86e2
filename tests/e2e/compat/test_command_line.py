# SPDX-License-Identifier: Apache-2.0
"""Every released subcommand, option and exit code still exists. Only exit codes are compared, never help text."""
import functools
import itertools
import re
import socket

import pytest
import yaml

from ports import free_port
from program import NotReady
from versions import CTL, CURRENT, EDGE, GTM, RELEASED, ReleasedCluster, Version, stop

USAGE = 64
RESTART = 79  # operations/test_rolling_restart.py checks it
# A drain with a deadline can be neither partial nor timed.
EXCLUSIVE = (r" --(deadline \w+|wait|timeout \w+)", r" --(for \w+|share \w+|bad-content)")
ARGUMENTS = {"DURATION": "1s", "TIME": "1s", "N": "1", "PERCENT": "50", "KEY": "1", "PREFIX": "192.0.2.0/24",
             "URL": "//www.example/", "SERVER": "127.0.0.1:1", "COMMAND": "status", "WORD...": "status",
             "GTM": "127.0.0.1:1", "IP": "127.0.0.1", "TTL": "60", "ID": "0" * 12, "ROLE": "edge", "NETWORK": "192.0.2.0/24",
             "SCOPE": "read"}


@functools.cache
def manual() -> str:
    return re.sub(r"\\f[BIRP]|\\&", "", RELEASED.run(CTL, "manual").stdout).replace("\\-", "-")


def manual_entries(section: str) -> list[str]:
    return re.findall(r"^\.TP\n\.B (.+)", manual().split(f".SH {section}\n")[1].split(".SH ")[0], re.M)


def expand(usage: str) -> list[str]:
    """Command lines that together use every option and alternative of a usage line."""
    optional = [group.split(" | ") for group in re.findall(r"\[(.+?)\]", usage)]
    first, *others = re.sub(r" \[.+?\]", "", usage).split(" | ")
    required = [first, *(f"{first.split()[0]} {other}" for other in others)]
    lines = required + [" ".join([first, *chosen]) for chosen in itertools.product(*optional)]
    lines = [re.sub(others, "", line) if "--deadline" in line else line for line in lines for others in EXCLUSIVE]
    return sorted({" ".join(words) for line in lines
                   for words in itertools.product(*(word.split("|") for word in line.split()))})


def exit_code(version: Version, line: str, tmp_path) -> int:
    """No member listens at the admin socket, so a valid command ends after its arguments were parsed."""
    folder = tmp_path / version.name
    folder.mkdir(exist_ok=True)
    values = ARGUMENTS | {"FILE": folder / "file", "FOLDER": folder / "folder", "DIRECTORY": folder / "folder",
                          "DIR": folder / "none", "TOKEN": f"@{folder}/none", "ADDRESS": f"unix:{folder}/none"}
    line = re.sub(r"(--etcd|--url) URL", r"\1 https://127.0.0.1:1/", line.replace("--resolver ADDRESS", "--resolver IP"))
    if line == "join GTM":  # it needs a token, and must leave the host's /etc and services alone
        line += " --token TOKEN --directory DIRECTORY --no-start"
    if line.startswith(("backup", "restore")) and "--passphrase-file" not in line:  # there is no terminal to ask at
        line += " --passphrase-file FILE"
    line = re.sub(r"(--with|--gtm) ADDRESS", r"\1 SERVER", line) if line.startswith("zone") else line
    words = [values.get(word, word.lower()) for word in line.split()]
    return version.run(CTL, *words, MERIDIAN_ADMIN=values["ADDRESS"]).returncode


def test_every_subcommand_accepts_its_options(tmp_path):
    lines = [line for usage in manual_entries("COMMANDS") for line in expand(usage)]
    lines += [f"status {option}" for entry in manual_entries("OPTIONS") for option in entry.split(", ")
              if not option.endswith("FILE")]
    assert len(lines) >= 130
    released = {line: exit_code(RELEASED, line, tmp_path) for line in lines}
    assert [line for line, code in released.items() if code == USAGE] == []
    assert {line: exit_code(CURRENT, line, tmp_path) for line in lines} == released | {"pool save": USAGE}  # removed in 0.5.0


def test_a_lost_subcommand_or_option_is_detected(tmp_path):
    for command in sorted({usage.split()[0] for usage in manual_entries("COMMANDS")}):
        assert exit_code(CURRENT, f"{command} --lost", tmp_path) == USAGE, command
    for line in ("lost", "pool lost", "drain edge --lost TIME"):
        assert exit_code(CURRENT, line, tmp_path) == USAGE, line


@pytest.fixture
def cluster(tmp_path):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1}, gtms=1)
    yield cluster
    cluster.stop()


@pytest.mark.parametrize("program", [EDGE, GTM])
def test_daemon_options_and_exit_codes(cluster, program, tmp_path):
    member = cluster.edges["eu-west-1"] if program == EDGE else cluster.gtms["gtm-1"]
    (tmp_path / "invalid.yaml").write_text("lost: 1\n")
    cases = [(["--check", member.path], 0), (["--reload", member.path], 0), (["--print-config-help"], 0),
             (["--version"], 0), (["--help"], 0), (["-h"], 0), (["--lost"], USAGE), ([], USAGE),
             (["--check", tmp_path / "invalid.yaml"], 78), (["--ready-fd", "1", tmp_path / "invalid.yaml"], 78)]
    if program == EDGE:
        cases += [(["--check", "--from", "127.0.0.1:8080", "--to", ":8000"], 0), (["--from", "127.0.0.1:8080"], USAGE),
                  (["--print-config", "--from", "www.meridian.example", "--to", ":8000", "--user", "nobody",
                    "--state-directory", tmp_path / "state", "--agree-to-terms", "--acme-contact", "ana@meridian.example",
                    "--acme-directory", "https://127.0.0.1:1/", "--acme-directory-ca", cluster.authority.ca,
                    "--acme-roots", cluster.authority.ca, "--acme-http-port", "8080"], 0)]
    cases += [(["--check", "--strict", member.path], 0)]
    options = set(re.findall(r"--[a-z-]+", RELEASED.run(program, "--help").stdout))
    assert len(options) >= 5 and options <= {word for words, _ in cases for word in words}
    CURRENT.start(member)
    assert [(words, CURRENT.run(program, *words).returncode) for words, _ in cases] == cases
    stop(member)

    codes = {code for _, code in cases}
    with socket.create_server(("127.0.0.1", free_port())) as occupied:
        # The second address is not one of this host's.
        for address, code in (("127.0.0.1:%d" % occupied.getsockname()[1], 75), ("203.0.113.10:7946", 1)):
            member.config["cluster"]["listen"] = address
            with pytest.raises(NotReady):
                CURRENT.start(member)
            assert member.process.returncode == code
            codes.add(code)
    page = (RELEASED.source / f"docs/man/{program}.8").read_text()
    assert codes | {RESTART} == set(map(int, re.findall(r"^\.It (\d+)$", page, re.M)))


def test_exit_codes_of_meridianctl(cluster, tmp_path):
    edge = CURRENT.start(cluster.edges["eu-west-1"])
    (tmp_path / "invalid.yaml").write_text("lost: 1\n")
    (tmp_path / "changed.yaml").write_text(yaml.safe_dump(edge.config | {"workers": 2}))
    cases = {0: ["pool", "list"], 1: ["pool", "remove", "no-such-pool", "127.0.0.1:1"],
             2: ["config", "diff", tmp_path / "changed.yaml"], USAGE: ["lost"],
             69: ["status", "--admin", f"unix:{tmp_path}/none"],
             77: ["drain", "edge", "--admin", cluster.admin(edge.name)],
             78: ["config", "diff", tmp_path / "invalid.yaml"]}
    assert set(cases) == set(map(int, manual_entries("EXIT STATUS")))
    for code, words in cases.items():
        done = CURRENT.run(CTL, *words, MERIDIAN_ADMIN="unix:" + edge.config["admin"]["socket"])
        assert done.returncode == code, (words, done.stderr)


def test_connection_options_and_their_environment_variables(cluster, tmp_path):
    edge, address = cluster.edges["eu-west-1"], f"localhost:{free_port()}"
    server, client = cluster.authority.issue("localhost"), cluster.authority.issue("operator")
    token = tmp_path / "token"
    token.write_text("0123456789abcdef" * 2)
    token.chmod(0o600)
    edge.config["admin"].update(token_file=str(token), tls={
        "listen": address.replace("localhost", "127.0.0.1"), "client_ca": str(cluster.authority.ca), **server})
    CURRENT.start(edge)
    variables = dict(re.findall(r"^\.B --([a-z-]+) [A-Z]+\n(?:[^.].*\n)*?.*\$(MERIDIAN_\w+)", manual(), re.M))
    common = {"admin": f"https://{address}", "ca": str(cluster.authority.ca)}
    cases = [(common, 77), (common | {"token-file": str(token)}, 0), (common | client, 0),
             (common | client | {"at": edge.name}, 0), (common | client | {"at": "no-such-member"}, 69)]
    cases.append((common | {"operator-key": str(cluster.keys / "operator.key")}, 0))
    assert {name for options, _ in cases for name in options} == set(variables)
    for options, code in cases:
        done = CURRENT.run(CTL, "audit", *(f"--{name}={value}" for name, value in options.items()))
        assert done.returncode == code, (options, done.stderr)
        done = CURRENT.run(CTL, "audit", **{variables[name]: value for name, value in options.items()})
        assert done.returncode == code, (options, done.stderr)
