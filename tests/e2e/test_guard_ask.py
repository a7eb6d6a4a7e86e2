# SPDX-License-Identifier: Apache-2.0
"""A guard asks another service: what it is asked, what its answers do, and what happens without one."""
import pytest

from one_edge import HOST, OneEdge
from origin import Origin, Peer, Seen, plain
from ports import free_port
from wait import until

NO_BODY = b"HTTP/1.1 %s\r\nContent-Length: 0\r\n"


def verify(seen: Seen, peer: Peer) -> None:
    """Says what the client's cookie tells it to."""
    answers = {
        None: plain("who?", "401 Unauthorized", WWW_Authenticate='Basic realm="there"', X_Secret="s"),
        "alice": plain("yes", X_Auth_User="alice", X_Auth_Email="alice@example.com", Set_Cookie="seen=1"),
        "nobody": plain("", "204 No Content"),
        "banned": plain("no", "403 Forbidden"),
        "new": plain("", "302 Found", Location="https://login.example.com/", Set_Cookie="state=5"),
        "broken": plain("?", "500 Internal Server Error"),
    }
    if (who := seen.header("Cookie")) != "silent":
        peer.sock.sendall(answers[who])


@pytest.fixture(scope="module")
def edge(transport, tmp_path_factory):
    proxy, to_origin = {"pool": "app"}, {"set": {"X-User": "$user", "X-Email": "$claim_email"}}
    edge = OneEdge(tmp_path_factory.mktemp("ask"), [
        {"path": {"prefix": "/"}, "proxy": proxy, "guards": ["login"], "request_headers": to_origin},
        {"path": {"prefix": "/kept/"}, "proxy": proxy, "guards": ["login"], "request_headers": to_origin, "cache": {"store": "memory"}},
        {"path": {"prefix": "/trial/"}, "proxy": proxy, "guards": ["trial"]},
        {"path": {"prefix": "/dead/"}, "proxy": proxy, "guards": ["dead"]},
        {"path": {"prefix": "/lenient/"}, "proxy": proxy, "guards": ["lenient"]},
        {"path": {"exact": "/"}, "proxy": proxy},
    ], access_log={"template": "$path $status $reason $guard user=$user"})
    edge.login = Origin("login")
    edge.login.answers["/verify"] = verify
    config = edge.program.config
    config["pools"] += [{"name": "login", "origins": [{"address": edge.login.address}]},
                        {"name": "dead", "origins": [{"address": f"127.0.0.1:{free_port()}"}]}]
    ask = {"pool": "login", "path": "/verify?a=b", "user": "X-Auth-User", "claims": {"email": "X-Auth-Email"}, "timeout": "1s"}
    config["stores"] = [{"name": "memory", "memory": "16MiB"}]
    config["guards"] = [{"name": "login", "forward_auth": ask}, {"name": "trial", "forward_auth": ask | {"dry_run": True}},
                        {"name": "dead", "forward_auth": {"pool": "dead"}},
                        {"name": "lenient", "forward_auth": ask | {"on_error": "pass"}}]
    edge.program.write_config()
    yield edge.over(transport).start()
    edge.stop()
    edge.login.stop()


def ask(edge, path: str, who: str | None, more: bytes = b"", body: bytes = b"") -> bytes:
    cookie = b"Cookie: %s\r\n" % who.encode() if who else b""
    return edge.ask(b"POST %s HTTP/1.1\r\n%s%s%sContent-Length: %d\r\nConnection: close\r\n\r\n%s" % (
        path.encode(), HOST, cookie, more, len(body), body))


def status(answer: bytes) -> int:
    return int(answer.split(b" ")[1])


def test_yes_passes_and_says_who_it_is(edge):
    answer = ask(edge, "/a?b=c", "alice", b"X-User: root\r\nIf-None-Match: \"1\"\r\n", b"whole")
    assert status(answer) == 200 and b"Set-Cookie: seen=1\r\n" in answer
    seen, asked = edge.origin.requests("/a")[0], edge.login.requests("/verify")[-1]
    assert seen.all("X-User") == ["alice"] and seen.header("X-Email") == "alice@example.com" and seen.body == b"whole"
    assert asked.line == "GET /verify?a=b HTTP/1.1" and asked.header("Content-Length") is None
    assert asked.header("X-Forwarded-Method") == "POST" and asked.header("X-Forwarded-Uri") == "/a?b=c"
    assert asked.header("Cookie") == "alice" and asked.header("If-None-Match") is None
    assert "user=alice" in edge.log_line("/a ")


def test_nobody_can_say_himself_who_he_is(edge):
    assert status(ask(edge, "/spoof", "nobody", b"X-User: root\r\nX-Auth-User: root\r\nX-Email: root\r\n")) == 200
    seen = edge.origin.requests("/spoof")[0]
    assert not seen.all("X-User") and not seen.all("X-Email")


def test_no_is_no_in_the_service_s_words(edge):
    answer = ask(edge, "/no", None)
    assert status(answer) == 401 and b'WWW-Authenticate: Basic realm="there"\r\n' in answer and b"X-Secret" not in answer
    assert status(ask(edge, "/no", "banned")) == 403
    answer = ask(edge, "/no", "new")
    assert status(answer) == 302 and b"Location: https://login.example.com/\r\n" in answer and b"Set-Cookie: state=5" in answer
    assert not edge.origin.requests("/no")
    assert "401 guard-asked login/ask" in edge.log_line("/no ")
    assert status(ask(edge, "/trial/no", "banned")) == 200
    assert "200 done trial/ask" in edge.log_line("/trial/no ")


@pytest.mark.parametrize("who", ["broken", "silent"])
def test_without_an_answer_the_configuration_decides(edge, who):
    assert status(ask(edge, f"/unheard/{who}", who)) == 503
    assert status(ask(edge, f"/lenient/{who}", who)) == 200
    assert not edge.origin.requests(f"/unheard/{who}")


def test_a_service_that_is_down_is_no_yes(edge):
    assert status(ask(edge, "/dead/a", "alice")) == 503


def test_what_is_kept_is_kept_for_each(edge):
    """An answer for one is none for another, and each is asked who he is also where the answer is kept."""
    edge.origin.answers["/kept/a"] = lambda seen, peer: peer.sock.sendall(
        plain(f"for {seen.header('X-User')}", Cache_Control="max-age=60"))

    def get(who: str) -> bytes:
        return edge.ask(b"GET /kept/a HTTP/1.1\r\n%sCookie: %s\r\nConnection: close\r\n\r\n" % (HOST, who.encode()))
    assert b"for alice" in get("alice") and b"for alice" in get("alice")
    assert b"for None" in get("nobody")
    assert status(get("banned")) == 403
    assert len(edge.origin.requests("/kept/a")) == 2


def test_who_leaves_meanwhile_leaves_nothing_behind(edge):
    with edge.client() as peer:
        peer.sock.sendall(b"GET /gone HTTP/1.1\r\n" + HOST + b"Cookie: silent\r\n\r\n")
        until(lambda: any(seen.header("X-Forwarded-Uri") == "/gone" for seen in edge.login.requests("/verify")), "it is asked")
    until(lambda: edge.metric("meridian_edge_requests_open") == 0, "the exchange has ended")
    assert status(ask(edge, "/after", "alice")) == 200
