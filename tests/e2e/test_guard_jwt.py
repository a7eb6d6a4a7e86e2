# SPDX-License-Identifier: Apache-2.0
"""A guard takes tokens that somebody else has signed: PyJWT here, and what attackers make of them."""
import base64
import hashlib
import hmac
import json
import time

import jwt
import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

from one_edge import HOST, OneEdge
from origin import Origin, plain
from program import run_tool
from wait import until

SECRET = "a secret of thirty-two bytes or more"
ISSUER = "https://login.example.com/"
KEYS = {
    "rsa": (rsa.generate_private_key(65537, 2048), "RS256"),
    "p256": (ec.generate_private_key(ec.SECP256R1()), "ES256"),
    "p384": (ec.generate_private_key(ec.SECP384R1()), "ES384"),
    "ed": (ed25519.Ed25519PrivateKey.generate(), "EdDSA"),
}


def url64(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def pem(name: str) -> str:
    return KEYS[name][0].public_key().public_bytes(
        serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo).decode()


def jwk(name: str) -> dict:
    key, alg = KEYS[name]
    maker = {"R": jwt.algorithms.RSAAlgorithm, "p": None, "E": jwt.algorithms.ECAlgorithm}.get(alg[0])
    if name == "ed":
        out = json.loads(jwt.algorithms.OKPAlgorithm.to_jwk(key.public_key()))
    elif name == "rsa":
        out = json.loads(maker.to_jwk(key.public_key()))
    else:
        numbers = key.public_key().public_numbers()
        size = key.curve.key_size // 8
        out = {"kty": "EC", "crv": {32: "P-256", 48: "P-384"}[size],
               "x": url64(numbers.x.to_bytes(size, "big")), "y": url64(numbers.y.to_bytes(size, "big"))}
    out.pop("key_ops", None)
    return out | {"kid": name, "use": "sig"}


def token(name: str = "rsa", headers: dict | None = None, **claims) -> str:
    key, alg = KEYS[name]
    body = {"sub": "alice", "exp": int(time.time()) + 600, "iss": ISSUER, "aud": ["shop", "blog"]} | claims
    return jwt.encode({name: value for name, value in body.items() if value is not None}, key, alg,
                      headers={"kid": name} | (headers or {}))


@pytest.fixture(scope="module")
def issuer(transport):
    issuer = Origin("issuer")
    issuer.answers["/keys"] = plain(json.dumps({"keys": [jwk("rsa")]}))
    yield issuer
    issuer.stop()


@pytest.fixture(scope="module")
def edge(transport, tmp_path_factory, issuer):
    def route(name: str, **more) -> dict:
        return {"path": {"prefix": f"/{name}/"}, "proxy": {"pool": "app"}, "guards": [name]} | more
    edge = OneEdge(tmp_path_factory.mktemp("jwt"), [
        {"path": {"prefix": "/"}, "proxy": {"pool": "app"}},
        route("api", request_headers={"set": {"X-User": "$user", "X-Mail": "$claim_email", "X-Groups": "$claim_groups"}}),
        route("admin"), route("secret"), route("pem"), route("far"), route("alone"), route("quota"), route("closed"),
        route("shared", cache={"store": "main", "valid": {"200": "1m"}},
              request_headers={"set": {"X-User": "$user"}}),
    ], access_log={"template": "$target $status $reason $guard user=$user"})
    config, folder = edge.program.config, edge.program.folder
    config["stores"] = [{"name": "main", "memory": "8MiB"}]
    (folder / "keys.json").write_text(json.dumps({"keys": [jwk(name) for name in KEYS] + [
        {"kty": "RSA", "use": "enc", "kid": "other"}, {"kty": "oct", "kid": "oct", "k": url64(SECRET.encode())}]}))
    (folder / "secret").write_text(SECRET + "\n")
    (folder / "rsa.pem").write_text(pem("rsa"))
    api = {"keys": "keys.json", "issuer": ISSUER, "audiences": ["shop", "other"], "leeway": "5s", "realm": "API"}
    config["guards"] = [
        {"name": "api", "jwt": api | {"cookie": "session", "query": "token"}},
        {"name": "admin", "jwt": api | {"claims": {"scope": "write", "email_verified": "true", "groups": "staff", "org": "*"}}},
        {"name": "secret", "jwt": {"keys": "secret", "algorithm": "HS256"}},
        {"name": "closed", "jwt": api | {"query": "pass"}, "access": [{"name": "all"}]},
        {"name": "pem", "jwt": {"keys": "rsa.pem"}},
        {"name": "far", "jwt": {"keys_url": f"http://{issuer.address}/keys", "audiences": ["shop"]}},
        {"name": "alone", "jwt": api | {"cookie": "session", "forward": False}},
        {"name": "shared", "jwt": api | {"forward": False}},
        {"name": "quota", "jwt": api, "limits": [{"name": "each", "key": "$user", "rate": "1/m"}]},
    ]
    edge.program.write_config()
    edge.over(transport).start()
    yield edge
    edge.stop()


def ask(edge: OneEdge, target: str, bearer: str | None = None, fields: str = "") -> bytes:
    if bearer is not None:
        fields += f"Authorization: Bearer {bearer}\r\n"
    return edge.ask(f"GET {target} HTTP/1.1\r\n".encode() + HOST + fields.encode() + b"Connection: close\r\n\r\n")


def status(answer: bytes) -> int:
    return int(answer.split(b" ")[1])


def challenge(answer: bytes) -> str:
    return next(line for line in answer.decode().split("\r\n") if line.startswith("WWW-Authenticate: "))[18:]


@pytest.mark.parametrize("name", KEYS)
def test_each_kind_of_key_opens(edge, name):
    path = f"/api/{name}"
    good = token(name, email="alice@example.com", groups=["staff", "night\r\nX-Evil: yes"])
    for _ in range(2):  # verified, then remembered
        assert status(ask(edge, path, good)) == 200
    seen = edge.origin.requests(path)[0]
    assert (seen.header("X-User"), seen.header("X-Mail"), seen.header("X-Groups")) == \
        ("alice", "alice@example.com", "staff,night  X-Evil: yes")
    assert seen.header("Authorization") == f"Bearer {good}"
    assert "user=alice" in edge.log_line(path)


def test_who_shows_none_is_told_so(edge):
    answer = ask(edge, "/api/none")
    assert status(answer) == 401 and challenge(answer) == 'Bearer realm="API"'


def test_claims_count(edge):
    now = int(time.time())
    for claims, said in [
        ({"exp": now - 60}, "the token has expired"), ({"exp": "tomorrow"}, "the token has expired"),
        ({"nbf": now + 60}, "the token is not valid yet"),
        ({"aud": "somebody"}, "wrong issuer or audience"), ({"aud": None}, "wrong issuer or audience"),
        ({"iss": "https://evil.example/"}, "wrong issuer or audience"),
    ]:
        answer = ask(edge, "/api/claims", token(**claims) if claims.get("exp") != "tomorrow" else odd_exp())
        assert status(answer) == 401 and said in challenge(answer), claims
        assert 'error="invalid_token"' in challenge(answer)
    for claims in {"exp": now - 2}, {"nbf": now + 2}, {"aud": "shop"}, {"exp": now + 9.5}:  # clocks differ
        assert status(ask(edge, "/api/claims", token(**claims))) == 200, claims


def odd_exp() -> str:
    return forged({"alg": "RS256", "kid": "rsa"}, lambda part: jwt.algorithms.RSAAlgorithm(
        jwt.algorithms.RSAAlgorithm.SHA256).sign(part, KEYS["rsa"][0]), {"exp": "tomorrow", "iss": ISSUER, "aud": "shop"})


def test_a_token_that_is_good_but_not_enough_gets_403(edge):
    enough = {"scope": "read write", "email_verified": True, "groups": ["night", "staff"], "org": 7}
    assert status(ask(edge, "/admin/a", token(**enough))) == 200
    for name, less in {"scope": "read writes", "email_verified": False, "groups": ["staffing"], "org": None}.items():
        answer = ask(edge, "/admin/a", token(**enough | {name: less}))
        assert status(answer) == 403 and 'error="insufficient_scope"' in challenge(answer), name


def forged(head: dict, sign, body: dict | None = None) -> str:
    body = body or {"sub": "mallory", "exp": int(time.time()) + 600, "iss": ISSUER, "aud": "shop"}
    part = url64(json.dumps(head).encode()) + "." + url64(json.dumps(body).encode())
    return part + "." + url64(sign(part.encode()))


def with_secret(secret: bytes):
    return lambda part: hmac.new(secret, part, hashlib.sha256).digest()


def test_attacks_fail(edge):
    good = token()
    head, body, signature = good.split(".")
    attacks = {
        "none": forged({"alg": "none"}, lambda part: b""),
        "None": forged({"alg": "None", "kid": "rsa"}, lambda part: b""),
        "no alg": forged({"kid": "rsa"}, lambda part: b""),
        "public key as secret": forged({"alg": "HS256", "kid": "rsa"}, with_secret(pem("rsa").encode())),
        "public key as secret, unnamed": forged({"alg": "HS256"}, with_secret(pem("rsa").encode())),
        "empty secret": forged({"alg": "HS256", "kid": "oct"}, with_secret(b"")),
        "secret of a set": forged({"alg": "HS256", "kid": "oct"}, with_secret(SECRET.encode())),
        "two algs": url64(b'{"alg":"RS256","alg":"none"}') + f".{body}.",
        "other body": f"{head}.{url64(json.dumps({'sub': 'mallory'}).encode())}.{signature}",
        "no signature": f"{head}.{body}.", "two parts": f"{head}.{body}", "four parts": f"{good}.{signature}",
        "truncated": good[:-4], "padded": good + "=", "other key's": token("p256", {"kid": "rsa"}),
        "zero signature": forged({"alg": "ES256", "kid": "p256"}, lambda part: bytes(64)),
        "crit": token(headers={"crit": ["exp"]}), "number kid": forged({"alg": "RS256", "kid": 7}, lambda part: b"x"),
        "unknown key": token(headers={"kid": "nobody"}), "no JSON": "e30.e30.e30", "dots": "..", "one word": "word",
        "list": f"{url64(b'[]')}.{body}.{signature}", "deep": f"{url64(b'[' * 5000)}.{body}.{signature}",
    }
    for name, attack in attacks.items():
        assert status(ask(edge, "/api/attack", attack)) == 401, name
        if name != "unknown key":  # a key without a name is tried for each
            assert status(ask(edge, "/pem/attack", attack)) == 401, name
    assert status(ask(edge, "/api/attack", "A" * 12000 + "." + "B" * 2000 + ".C")) == 401
    assert status(ask(edge, "/api/attack", fields=f"Authorization: Bearer {good}\r\n" * 2)) == 400
    assert not edge.origin.requests("/api/attack") and not edge.origin.requests("/pem/attack")


def test_a_secret_and_a_pem_file_do_too(edge):
    def signed(secret: str) -> str:
        return jwt.encode({"sub": "bob", "exp": int(time.time()) + 600}, secret, "HS256", headers={"typ": "at+jwt"})
    assert status(ask(edge, "/secret/a", signed(SECRET))) == 200
    assert status(ask(edge, "/secret/a", signed(SECRET + "."))) == 401
    assert status(ask(edge, "/secret/a", token())) == 401
    assert status(ask(edge, "/pem/a", token(aud=None))) == 200


def test_a_token_for_an_unlisted_audience_or_without_expiry_is_refused(edge):
    assert [status(ask(edge, "/pem/a", token(aud=aud))) for aud in ("shop", ["shop", "blog"], "", [])] == [401] * 4
    assert b"no exp claim" in ask(edge, "/api/a", token(exp=None))


def test_cookies_and_parameters_bring_tokens_which_no_log_sees(edge):
    good = token()
    assert status(ask(edge, "/api/cookie", fields=f"Cookie: a=b; session={good}\r\n")) == 200
    assert status(ask(edge, f"/api/query?a=1&token={good}&b=2")) == 200
    assert status(ask(edge, f"/api/query?token={good[:-3]}")) == 401
    for path in "/api/cookie", "/api/query":
        assert edge.origin.requests(path)[0].header("Authorization") == f"Bearer {good}"
    assert edge.origin.requests("/api/query")[0].line == "GET /api/query?a=1&b=2 HTTP/1.1"
    assert status(ask(edge, "/alone/a", good, "Cookie: a=b\r\n")) == 200
    assert status(ask(edge, "/alone/b", fields=f"Cookie: a=b; session={good}; c=d\r\n")) == 200
    for path in "/alone/a", "/alone/b":
        assert edge.origin.requests(path)[0].header("Authorization") is None
    assert edge.origin.requests("/alone/b")[0].header("Cookie") == "a=b; c=d"
    assert status(ask(edge, f"/closed/?pass={good}")) == 403
    edge.log_line("/alone/b")
    edge.log_line("/closed")
    assert good[:40] not in "".join(edge.access_log()) + edge.program.log()


def test_one_user_s_answer_reaches_no_other(edge):
    edge.origin.answers["/shared/me"] = lambda seen, peer: peer.sock.sendall(plain(f"for {seen.header('X-User')}"))
    for user in "alice", "bob", "alice", "bob":
        assert ask(edge, "/shared/me", token(sub=user)).endswith(f"for {user}".encode())
    assert len(edge.origin.requests("/shared/me")) == 2
    assert status(ask(edge, "/shared/me")) == 401


def test_each_user_has_a_quota(edge):
    assert [status(ask(edge, "/quota/a", token(sub=user))) for user in ("ann", "ann", "ben")] == [200, 429, 200]
    assert status(ask(edge, "/quota/a")) == status(ask(edge, "/quota/a", "x")) == 401


def test_keys_are_fetched_and_followed(edge, issuer):
    until(lambda: status(ask(edge, "/far/a", token())) == 200, "the keys were fetched")
    issuer.answers["/keys"] = plain("down", "500 Oops")
    assert status(ask(edge, "/far/b", token())) == 200  # with the last good ones
    issuer.answers["/keys"] = plain(json.dumps({"keys": [jwk("p256")]}))
    until(lambda: status(ask(edge, "/far/c", token("p256"))) == 200, "a new key is asked for early", 60)
    asked = len(issuer.requests("/keys"))
    for i in range(20):
        assert status(ask(edge, "/far/d", token(headers={"kid": f"made up {i}"}))) == 401
    assert len(issuer.requests("/keys")) <= asked + 1
    assert status(ask(edge, "/far/e", token())) == 401  # it was taken out of the set


@pytest.mark.parametrize("change, text", [
    ({"keys": "rsa.pem", "algorithm": "HS256"}, "a public key cannot be an HMAC secret"),
    ({"keys": "secret"}, "set `algorithm: HS256`"), ({"keys": None}, "either `keys` or `keys_url`"),
    ({"keys": "rsa.pem", "algorithm": "ES256"}, "does not match its algorithm"),
    ({"keys": None, "keys_url": "https://login.example.com/keys", "algorithm": "HS256"}, "needs its secret in a file"),
    ({"keys": "keys.json", "algorithm": "HS256"}, "a public key cannot be an HMAC secret"),
], ids=["public-as-secret", "secret-as-keys", "no-keys", "wrong-algorithm", "secret-by-url", "set-as-secret"])
def test_a_bad_configuration_is_an_error(edge, change, text):
    guard = edge.program.config["guards"][3]
    before = guard["jwt"]
    guard["jwt"] = {name: value for name, value in (before | change).items() if value}
    edge.program.write_config()
    try:
        assert text in run_tool("meridian-edge", "--check", edge.program.path, status=78)
    finally:
        guard["jwt"] = before
        edge.program.write_config()
