# SPDX-License-Identifier: Apache-2.0
"""Connections that pass as they are: plain, and TLS by the name that it asks for."""
import hashlib
import os
import signal
import socket
import ssl
import subprocess
import threading

import pytest

from pki import Pki
from program import Program
from tcp_site import Server, TcpEdge, echo, everything, pieces, says
from wait import until

BIG = os.urandom(1 << 20) * 24
SUM = hashlib.sha256(BIG).hexdigest()


def pool(name: str, *servers: Server, **more) -> dict:
    return {"name": name, "origins": [{"address": server.address} for server in servers], **more}


def talk(sock: socket.socket, data: bytes) -> bytes:
    """Sends and finishes; all that comes until the end."""
    sock.sendall(data)
    sock.shutdown(socket.SHUT_WR)
    return everything(sock)


def count(sock: socket.socket) -> None:
    """Answers when all is said."""
    sock.sendall(b"%d" % len(everything(sock)))


def big(sock: socket.socket) -> None:
    """Sends much while it reads as much, and then what it has read, as a hash."""
    seen = hashlib.sha256()
    sender = threading.Thread(target=sock.sendall, args=(BIG,))
    sender.start()
    for piece in pieces(sock):
        seen.update(piece)
    sender.join()
    sock.sendall(seen.hexdigest().encode())


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    servers = {"echo": Server(echo), "count": Server(count), "big": Server(big), "a": Server(says("a")),
               "b": Server(says("b")), "dead": Server(echo)}
    servers["dead"].stop()
    a, b = servers["a"], servers["b"]
    edge = TcpEdge(
        tmp_path_factory.mktemp("tcp"),
        [*(pool(name, servers[name]) for name in ("echo", "count", "big", "dead")),
         pool("turns", a, b), pool("hashed", a, b, balance="client_hash"), pool("half-dead", servers["dead"], a),
         *({"name": name, "origins": [{"address": a.address, "max_connections": 1}], "queue": {"max": places}}
           for name, places in (("one", 0), ("patient", 10)))],
        {name: {"pool": name} for name in ("echo", "count", "big", "dead", "turns", "hashed", "half-dead", "one",
                                         "patient")}
        | {"short": {"pool": "echo", "idle_timeout": "300ms"}})
    edge.program.config["process"]["core_dumps"] = True  # otherwise `ss -p` needs root
    edge.program.write_config()
    yield edge.start()
    assert edge.program.stop() == 0, edge.program.log()[-4000:]
    for server in servers.values():
        server.stop()


def test_bytes_pass_both_ways_and_are_logged(edge):
    with edge.dial("echo") as client:
        port = edge.at["echo"][1]
        client.sendall(b"hello")
        assert client.recv(100) == b"hello"
        client.shutdown(socket.SHUT_WR)
        assert everything(client) == b""
    line = edge.logged(f'"TCP 127.0.0.1:{port} -"')
    assert "pool=echo" in line and "received=5 reason=done" in line
    until(lambda: edge.metric("meridian_edge_tcp_connections_open") == 0, "it has ended")


def test_silent_sides_are_asked_whether_they_are_there(edge):
    with edge.dial("echo") as client:
        client.sendall(b"x")
        assert client.recv(1) == b"x"
        shown = subprocess.run(["ss", "-tnpoH"], capture_output=True, text=True, check=True).stdout.splitlines()
        ours = [line for line in shown if f"pid={edge.program.pid}," in line and "ESTAB" in line]
        assert sum("timer:(keepalive,1min" in line for line in ours) == 2, ours


def test_who_has_finished_still_gets_the_answer(edge):
    with edge.dial("count") as client:
        assert talk(client, b"x" * 12345) == b"12345"


def test_much_passes_both_ways_at_a_time(edge):
    with edge.dial("big", timeout_s=120) as client:
        sender = threading.Thread(target=lambda: (client.sendall(BIG), client.shutdown(socket.SHUT_WR)))
        sender.start()
        got = everything(client)
        sender.join()
    assert hashlib.sha256(got[:len(BIG)]).hexdigest() == SUM
    assert got[len(BIG):].decode() == SUM


def test_what_was_said_before_a_break_still_arrives(tmp_path):
    said = os.urandom(60000)
    arrived = threading.Event()

    def cut(sock: socket.socket) -> None:
        sock.sendall(said)
        arrived.wait(timeout=30)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")  # a reset

    edge = TcpEdge(tmp_path, [pool("cut", Server(cut))], {"cut": {"pool": "cut"}}).start()
    with socket.socket() as client:
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.settimeout(20)
        client.connect(edge.at["cut"])
        until(lambda: edge.metric("meridian_edge_tcp_sent_bytes_total") == len(said), "all is on its way")
        arrived.set()
        until(lambda: edge.metric("meridian_edge_tcp_connections_open") == 1, "the client has not taken it")
        got = b""
        with pytest.raises(ConnectionResetError):
            while len(got) <= len(said):
                got += client.recv(1000) or b"?"
        assert got == said
    edge.logged("reason=origin-closed")
    assert edge.program.stop() == 0


def ask(edge, name: str) -> bytes:
    """Which server answers; b"" for none: a close, which is a reset where our bytes were not read any more."""
    with edge.dial(name) as client:
        try:
            client.sendall(b"who?")
            return client.recv(100)
        except (ConnectionResetError, BrokenPipeError):
            return b""


def test_pools_choose_as_for_http(edge):
    assert sorted(ask(edge, "turns") for _ in range(4)) == [b"a\n", b"a\n", b"b\n", b"b\n"]
    assert len({ask(edge, "hashed") for _ in range(6)}) == 1


def test_another_server_is_tried_when_one_refuses(edge):
    assert {ask(edge, "half-dead") for _ in range(4)} == {b"a\n"}
    assert ask(edge, "dead") == b""
    assert "reason=origin-connect" in edge.logged("pool=dead")


def test_no_more_connections_than_a_server_may_have(edge):
    with edge.dial("one") as first:
        first.sendall(b"who?")
        assert first.recv(100) == b"a\n"
        assert ask(edge, "one") == b""
        assert "reason=origins-busy" in edge.logged("pool=one")
    until(lambda: ask(edge, "one") == b"a\n", "there is room again")


def test_who_finds_no_room_may_wait_for_it(edge):
    with edge.dial("patient") as first, edge.dial("patient") as second:
        for client in (first, second):
            client.sendall(b"who?")
        assert first.recv(100) == b"a\n"
        until(lambda: edge.metric("meridian_edge_queue_waiting") == 1, "the second waits")
        first.close()
        assert second.recv(100) == b"a\n"


def test_silence_ends_a_connection(edge):
    with edge.dial("short") as client:
        with pytest.raises(ConnectionResetError):
            client.recv(1)
    edge.logged("reason=tunnel-idle")


# ---- by name ---------------------------------------------------------------------------------------


def server_context(files: dict[str, str]) -> ssl.SSLContext:
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(files["certificate"], files["key"])
    context.set_alpn_protocols(["h2", "http/1.1"])
    return context


class Names:
    def __init__(self, folder):
        self.pki = Pki(folder / "pki")
        self.servers = {
            name: Server(says(name), server_context(self.pki.issue(name, *hosts)))
            for name, hosts in {"a": ["a.example"], "below": ["*.b.example"], "h2": ["a.example"],
                                "rest": ["else.example"]}.items()}
        self.servers["plain"] = Server(says("plain"))
        routes = [{"server_names": ["a.example"], "alpn": ["h2"], "pool": "h2"},
                  {"server_names": ["A.example"], "pool": "a"},
                  {"server_names": ["*.b.example"], "pool": "below"}]
        self.edge = TcpEdge(
            folder, [*(pool(name, server) for name, server in self.servers.items()),
                     pool("sealed", self.servers["a"], protocol="tcp",
                          tls={"ca": str(self.pki.ca), "server_name": "a.example"})],
            {"names": {"routes": routes, "pool": "rest"}, "strict": {"routes": routes},
             "mixed": {"routes": routes, "pool": "plain"},
             "opened": {"tcp": {"routes": [{"alpn": ["word"], "pool": "sealed"},
                                           {"server_names": ["a.example"], "pool": "plain"}]},
                        "tls": {"certificates": [self.pki.issue("ours", "a.example")]}}},
            timeouts={"client_header": "1s"}).start()

    def ask(self, listener: str, name: str, *protocols: str) -> bytes:
        """The server's certificate is verified: nobody stands between."""
        context = ssl.create_default_context(cafile=str(self.pki.ca))
        if protocols:
            context.set_alpn_protocols(protocols)
        with self.edge.dial_tls(listener, name, context) as client:
            client.sendall(b"who?")
            return client.recv(100)


@pytest.fixture(scope="module")
def names(tmp_path_factory):
    names = Names(tmp_path_factory.mktemp("names"))
    yield names
    assert names.edge.program.stop() == 0, names.edge.program.log()[-4000:]


def test_tls_goes_to_whom_it_asks_for(names):
    assert names.ask("names", "a.example") == b"a\n"
    assert names.ask("names", "x.b.example") == b"below\n"
    assert names.ask("names", "else.example") == b"rest\n"
    assert 'host="x.b.example"' in names.edge.logged("pool=below")


def test_protocols_choose_too(names):
    assert names.ask("names", "a.example", "http/1.1", "h2") == b"h2\n"
    assert names.ask("names", "a.example", "http/1.1") == b"a\n"


def test_openssl_gets_through_without_a_name(names):
    done = subprocess.run(
        ["openssl", "s_client", "-connect", "%s:%d" % names.edge.at["names"], "-noservername", "-CAfile",
         names.pki.ca, "-verify_hostname", "else.example", "-verify_return_error"],
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=30)
    assert done.returncode == 0, done.stderr


def test_client_of_an_unknown_name_is_told_so(names):
    with pytest.raises(ssl.SSLError, match="(?i)unrecognized.name"):
        names.ask("strict", "else.example")
    assert names.ask("strict", "a.example") == b"a\n"


def test_what_is_no_tls_goes_with_the_rest(names):
    with names.edge.dial("mixed") as client:
        client.sendall(b"who?")
        assert client.recv(100) == b"plain\n"


def test_client_that_does_not_say_whom_it_wants_is_let_go(names):
    with names.edge.dial("names") as client:
        client.sendall(b"\x16\x03\x01")
        assert client.recv(100) == b""
    names.edge.logged("reason=client-head-timeout")


def test_tls_may_end_here_and_begin_again(names):
    assert names.ask("opened", "a.example") == b"plain\n"
    assert names.ask("opened", "a.example", "word") == b"a\n"


# ---- life ------------------------------------------------------------------------------------------


def proxied(sock: socket.socket) -> None:
    """Says what it was told of the client."""
    sock.sendall(sock.recv(1000))


@pytest.mark.parametrize("version", ["v1", "v2"])
def test_proxy_headers_come_and_go(tmp_path, version):
    server = Server(proxied)
    edge = TcpEdge(tmp_path, [pool("p", server, proxy_protocol=version)],
                   {"p": {"tcp": {"pool": "p"}, "proxy_protocol": {"trusted": ["127.0.0.0/8"]}}}).start()
    with edge.dial("p") as client:
        client.sendall(b"PROXY TCP4 203.0.113.7 198.51.100.1 4711 443\r\n")
        got = client.recv(1000)
    if version == "v1":
        assert got == b"PROXY TCP4 203.0.113.7 198.51.100.1 4711 443\r\n"
    else:
        assert got[:16] == b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c"
        assert got[16:28] == bytes([203, 0, 113, 7, 198, 51, 100, 1]) + (4711).to_bytes(2, "big") + b"\x01\xbb"
    edge.logged("203.0.113.7")
    assert edge.program.stop() == 0


def redis(sock: socket.socket) -> None:
    for _ in pieces(sock):
        sock.sendall(b"+PONG\r\n")


def test_servers_that_fail_their_check_get_nobody(tmp_path):
    good, bad = Server(redis), Server(echo)
    check = {"tcp": {"send": "PING\r\n", "expect": "+PONG"}, "interval": "100ms", "fall": 1, "rise": 1}
    edge = TcpEdge(tmp_path, [pool("redis", bad, good, health_check=check)], {"redis": {"pool": "redis"}}).start()
    until(lambda: edge.metric("meridian_edge_origins_up") == 1, "the bad one is found")
    assert {ask(edge, "redis") for _ in range(4)} == {b"+PONG\r\n"}
    good.stop()

    def nobody_is_left() -> bool:
        return ask(edge, "redis") == b"" and any("reason=no-origin" in line for line in edge.log_lines())
    until(nobody_is_left, "nobody is left")
    assert edge.program.stop() == 0


def test_connections_outlive_a_reload_and_a_successor(tmp_path):
    one, two = Server(says("one")), Server(says("two"))
    edge = TcpEdge(tmp_path, [pool("p", one)], {"p": {"pool": "p"}, "gone": {"pool": "p"}},
                   timeouts={"drain": "60s"}).start()
    with edge.dial("p") as old, edge.dial("gone") as gone:
        for client in (old, gone):
            client.sendall(b"who?")
            assert client.recv(100) == b"one\n"
        edge.config["pools"] = [pool("q", two)]
        del edge.config["listeners"][1]
        edge.config["listeners"][0]["tcp"] = {"pool": "q"}
        edge.program.write_config()
        edge.program.signal(signal.SIGHUP)
        until(lambda: ask(edge, "p") == b"two\n", "who comes now goes elsewhere")
        successor = Program("edge", "meridian-edge", edge.config, tmp_path).start()
        assert ask(edge, "p") == b"two\n"
        for client in (old, gone):
            client.sendall(b"who?")
            assert client.recv(100) == b"one\n"
        assert edge.program.alive()
    assert edge.program.wait(30) == 0
    assert successor.stop() == 0


def test_drain_ends_what_does_not_end_by_itself(tmp_path):
    server = Server(echo)
    edge = TcpEdge(tmp_path, [pool("p", server)], {"p": {"pool": "p"}},
                   timeouts={"drain": "1s"}).start()
    with edge.dial("p") as client:
        client.sendall(b"x")
        assert client.recv(1) == b"x"
        edge.program.signal(signal.SIGTERM)
        until(lambda: edge.program.says("DRAINING"), "it drains")
        client.sendall(b"y")
        assert client.recv(1) == b"y"
        with pytest.raises(ConnectionResetError):
            client.recv(1)
    assert edge.program.wait(30) == 0


def test_a_failover_closes_connections_only_where_the_pool_asks_for_it(tmp_path):
    roles = {"a": b"master", "b": b"master"}

    def node(name: str) -> Server:
        def serve(sock: socket.socket) -> None:
            for piece in pieces(sock):
                sock.sendall(name.encode() + b" " + roles[name])
                if piece == b"check":
                    return
        return Server(serve)

    def ask(sock: socket.socket) -> bytes:
        sock.sendall(b"?")
        return sock.recv(100)

    def closed(reason: str) -> float:
        return sum(reason in line for line in edge.log_lines())
    a, b = node("a"), node("b")
    common = {"origins": [a.address, {"address": b.address, "backup": True}],
              "health_check": {"interval": "100ms", "timeout": "20s", "rise": 1, "fall": 1,
                               "tcp": {"send": "check", "expect": "master"}}}
    pools = {"default": {}, "closing": {"close_on_down": True, "close_on_failback": True},
             "panic": {"close_on_down": True, "panic_threshold": 100}}
    edge = TcpEdge(tmp_path, [{"name": name, **common, **more} for name, more in pools.items()],
                   {name: {"pool": name} for name in pools}).start()
    try:
        with edge.dial("default") as kept, edge.dial("panic") as panicking, edge.dial("closing") as first:
            assert [ask(sock) for sock in (kept, panicking, first)] == [b"a master"] * 3
            edge.program.signal(signal.SIGHUP)
            until(lambda: edge.metric("meridian_config_reloads_total") == 1, "the reload")
            assert ask(first) == b"a master"
            roles["a"] = b"replica"
            until(lambda: closed("origin-down"), "the connection from before the reload is closed")
            with pytest.raises(ConnectionResetError):
                first.recv(1)
            with edge.dial("closing") as second:
                assert ask(second) == b"b master"
                roles["a"] = b"master"
                with pytest.raises(ConnectionResetError):
                    second.recv(1)
            assert ask(kept) == ask(panicking) == b"a master"
            until(lambda: (closed("origin-down"), closed("origin-failback")) == (1, 1), "both reasons are logged")
    finally:
        edge.program.shut_down()
        a.stop()
        b.stop()


def test_close_on_down_waits_for_a_new_discovery_source(tmp_path):
    origin = Server(echo)
    with socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 0))
        pool = {"name": "db", "close_on_down": True}
        edge = TcpEdge(tmp_path, [pool | {"origins": [origin.address]}], {"db": {"pool": "db"}},
                       resolver={"servers": ["%s:%d" % silent.getsockname()], "timeout": "30s"}).start()
        try:
            with edge.dial("db") as client:
                client.sendall(b"1")
                assert client.recv(1) == b"1"
                edge.program.config["pools"] = [pool | {"discover": {"srv": "db.test"}}]
                edge.program.write_config()
                edge.program.signal(signal.SIGHUP)
                silent.settimeout(30)
                silent.recv(512)  # the reload waits for the answer to this query
                for _ in range(20):
                    client.sendall(b"2")
                    assert client.recv(1) == b"2"
        finally:
            edge.program.shut_down()
            origin.stop()
