# SPDX-License-Identifier: Apache-2.0
"""A guard asks for a name and its password. The hashes are those of others: crypt(3), openssl."""
import base64
import concurrent.futures
import json
import socket
import struct
import subprocess

import pytest

from libcrypt import crypt, random_salt
from one_edge import HOST, OneEdge
from program import run_tool
from wait import until

SLOW = 9  # bcrypt's cost: some 25 ms a password


def bcrypt(password: str, cost: int = 4) -> str:
    return crypt(password, random_salt("$2b$", cost))


def apr1(password: str) -> str:
    return subprocess.run(["openssl", "passwd", "-apr1", password], capture_output=True, text=True,
                          check=True).stdout.strip()


HASHES = {
    "bcrypt": bcrypt("of bcrypt"),
    "sha512": crypt("of sha512", random_salt("$6$", 1000)),
    "yescrypt": crypt("of yescrypt", "$y$j75$F5Jx5fExrKuPp53xLKQ..1"),
    "apr1": apr1("of apr1"),
    "zoë": bcrypt("pa:ss wörd"),
}


@pytest.fixture(scope="module")
def edge(transport, tmp_path_factory):
    proxy = {"pool": "app"}
    edge = OneEdge(tmp_path_factory.mktemp("basic"), [
        {"path": {"prefix": "/"}, "proxy": proxy},
        {"path": {"prefix": "/staff/"}, "proxy": proxy, "guards": ["staff"],
         "request_headers": {"set": {"X-User": "$user"}}},
        {"path": {"prefix": "/kept/"}, "proxy": proxy, "guards": ["kept"]},
        {"path": {"prefix": "/slow/"}, "proxy": proxy, "guards": ["slow"]},
        {"path": {"prefix": "/trial/"}, "proxy": proxy, "guards": ["trial"]},
    ], access_log={"template": "$path $status $reason $guard user=$user"})
    folder = edge.program.folder
    (folder / "users").write_text("# staff\n" + "".join(f"{name}:{hash}\n" for name, hash in HASHES.items()))
    (folder / "slow").write_text(f"slow:{bcrypt('right', SLOW)}\n")
    edge.program.config["guards"] = [
        {"name": "staff", "basic": {"users": "users", "realm": "Staff"}},
        {"name": "kept", "basic": {"users": "users", "forward": False}},
        {"name": "slow", "basic": {"users": "slow"}},
        {"name": "trial", "basic": {"users": "users", "dry_run": True}},
    ]
    edge.program.write_config()
    edge.over(transport).start()
    yield edge
    edge.stop()


def login(name: str, password: str) -> bytes:
    return b"Authorization: Basic " + base64.b64encode(f"{name}:{password}".encode()) + b"\r\n"


def ask(edge: OneEdge, path: str, fields: bytes = b"") -> bytes:
    return edge.ask(b"GET " + path.encode() + b" HTTP/1.1\r\n" + HOST + fields + b"Connection: close\r\n\r\n")


def status(answer: bytes) -> int:
    return int(answer.split(b" ")[1])


@pytest.mark.parametrize("name, password", [("bcrypt", "of bcrypt"), ("sha512", "of sha512"),
                                            ("yescrypt", "of yescrypt"), ("apr1", "of apr1"), ("zoë", "pa:ss wörd")])
def test_who_knows_the_password_passes(edge, name, password):
    path = f"/staff/{name.encode().hex()}"
    for _ in range(2):  # found out, then remembered
        assert status(ask(edge, path, login(name, password))) == 200
    assert edge.origin.requests(path)[0].header("X-User").encode("latin-1").decode() == name
    for wrong in (password + " ", password[:-1], "", "of somebody else"):
        assert status(ask(edge, path, login(name, wrong))) == 401
    assert len(edge.origin.requests(path)) == 2


def test_a_cached_login_holds_for_its_password_and_its_guard_only(edge):
    for name in ("bcrypt", "apr1", "bcrypt"):
        assert status(ask(edge, "/staff/cached", login(name, f"of {name}"))) == 200
        assert edge.origin.requests("/staff/cached")[-1].all("X-User") == [name]
    assert status(ask(edge, "/staff/cached", login("bcrypt", "of apr1"))) == 401
    assert status(ask(edge, "/slow/cached", login("bcrypt", "of bcrypt"))) == 401


def test_others_are_asked_who_they_are(edge):
    answer = ask(edge, "/staff/stranger")
    assert status(answer) == 401
    assert b'\r\nWWW-Authenticate: Basic realm="Staff", charset="UTF-8"\r\n' in answer
    assert "/staff/stranger 401 guard-unknown staff/basic user=" in edge.log_line("/staff/stranger")
    assert not edge.origin.requests("/staff/stranger")


@pytest.mark.parametrize("fields", [
    login("nobody", "of bcrypt"),
    login("", ""),
    login("bcrypt", "of bcrypt\r\n"),
    login("bcrypt", "of bcrypt") * 2,
    login("bcrypt", "x" * 6000),
    b"Authorization: Basic\r\n",
    b"Authorization: Basic !!!!\r\n",
    b"Authorization: Basic " + base64.b64encode(b"no colon") + b"\r\n",
    login("bcrypt", "of bcrypt").replace(b"Basic", b"Bearer"),
], ids=["nobody", "nothing", "control", "twice", "huge", "empty", "no-base64", "no-colon", "bearer"])
def test_what_is_no_login_is_none(edge, fields):
    assert status(ask(edge, "/staff/odd", fields)) == 401
    assert not edge.origin.requests("/staff/odd")


def test_the_origin_sees_the_password_as_the_guard_says(edge):
    ask(edge, "/staff/seen", login("bcrypt", "of bcrypt"))
    ask(edge, "/kept/unseen", login("bcrypt", "of bcrypt"))
    assert edge.origin.requests("/staff/seen")[0].header("Authorization").startswith("Basic ")
    assert edge.origin.requests("/kept/unseen")[0].header("Authorization") is None


def test_a_dry_run_lets_all_pass(edge):
    answer = ask(edge, "/trial/stranger")
    assert status(answer) == 200 and b"WWW-Authenticate" not in answer
    assert "/trial/stranger 200 done trial/basic" in edge.log_line("/trial/stranger")


def test_a_changed_file_counts_and_a_broken_one_does_not(edge):
    users = edge.program.folder / "users"
    before = users.read_text()
    users.write_text(before + f"late:{bcrypt('in time')}\n")
    until(lambda: status(ask(edge, "/staff/late", login("late", "in time"))) == 200, "the new user may come")
    users.write_text(before + f"late:{bcrypt('in time again')}\n")
    until(lambda: status(ask(edge, "/staff/late", login("late", "in time again"))) == 200, "he has another password")
    assert status(ask(edge, "/staff/late", login("late", "in time"))) == 401
    users.write_text("late:{PLAIN}in time\n")
    until(lambda: edge.program.says("guard.file-kept"), "the broken file is refused")
    assert status(ask(edge, "/staff/late", login("late", "in time again"))) == 200
    users.write_text(before)
    until(lambda: status(ask(edge, "/staff/late", login("late", "in time again"))) == 401, "who was removed stays out")


def test_a_flood_of_guesses_is_bounded_and_holds_up_nobody(edge):
    right = login("slow", "right")
    assert status(ask(edge, "/slow/known", right)) == 200
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        guesses = [pool.submit(ask, edge, "/slow/guess", login("slow", f"guess {i}")) for i in range(64)]
        assert status(ask(edge, "/slow/known", right)) == 200
        assert status(ask(edge, "/")) == 200
        answers = [guess.result() for guess in guesses]
    assert {status(answer) for answer in answers} == {401, 429}
    assert all((b"\r\nRetry-After: 1\r\n" in answer) == (status(answer) == 429) for answer in answers)


def test_same_passwords_at_a_time_are_looked_at_once(edge):
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        answers = pool.map(lambda _: status(ask(edge, "/slow/same", login("slow", "wrong but the same"))), range(32))
        assert set(answers) == {401}


def test_who_leaves_while_he_waits_leaves_nothing(edge):
    open_before = edge.metric("meridian_edge_requests_open")
    for i in range(4):
        with edge.client() as peer:
            peer.sock.sendall(b"GET /slow/left HTTP/1.1\r\n" + HOST + login("slow", f"left {i}") + b"\r\n")
            peer.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # a reset
    until(lambda: edge.metric("meridian_edge_requests_open") <= open_before, "all have ended")
    assert status(ask(edge, "/slow/known", login("slow", "right"))) == 200


@pytest.mark.parametrize("line, text", [("a:plain", "expected a bcrypt"), ("a:{SHA}x", "expected a bcrypt"),
                                        ("a", "expected NAME:SECRET"), (f"a:{HASHES['apr1']}\n" * 2, "duplicate name")],
                         ids=["plain", "sha", "no-colon", "twice"])
def test_a_bad_file_is_an_error_with_its_place(edge, line, text):
    folder = edge.program.folder
    (folder / "bad").write_text(line)
    edge.program.config["guards"][0]["basic"]["users"] = "bad"
    edge.program.write_config()
    try:
        said = run_tool("meridian-edge", "--check", edge.program.path, status=78)
    finally:
        edge.program.config["guards"][0]["basic"]["users"] = "users"
        edge.program.write_config()
    assert text in said and "meridian-edge.yaml:" in said and "plain" not in said


def test_accounts_replace_the_file_and_follow_a_reload(tmp_path):
    edge = OneEdge(tmp_path, [{"path": {"prefix": "/"}, "proxy": {"pool": "app"}},
                              {"path": {"prefix": "/a"}, "proxy": {"pool": "app"}, "guards": ["staff"]}])
    basic = {"accounts": ["old:" + crypt("first", random_salt("$5$"))]}
    edge.program.config["guards"] = [{"name": "staff", "basic": basic}]
    edge.program.write_config()
    edge.start()
    try:
        assert [status(ask(edge, "/a", login("old", word))) for word in ("first", "second")] == [200, 401]
        basic["accounts"] = ["old:" + bcrypt("second")]
        edge.reload()
        assert [status(ask(edge, "/a", login("old", word))) for word in ("first", "second")] == [401, 200]
    finally:
        edge.stop()


@pytest.mark.parametrize("basic, message", [
    ({"realm": "Staff"}, "expected either"),
    ({"users": "users", "accounts": ["a:" + HASHES["bcrypt"]]}, "expected either"),
    ({"accounts": ["a:plain"]}, "line 1: expected a bcrypt"),
])
def test_invalid_accounts_are_refused(tmp_path, basic, message):
    (tmp_path / "edge.yaml").write_text(json.dumps({
        "listeners": ["127.0.0.1:8080"], "guards": [{"name": "staff", "basic": basic}],
        "services": [{"guards": ["staff"], "routes": [{"respond": {"status": 200}}]}]}))
    assert message in run_tool("meridian-edge", "--check", tmp_path / "edge.yaml", status=78)
