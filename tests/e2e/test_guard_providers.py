# SPDX-License-Identifier: Apache-2.0
"""Key sets in the shapes that identity providers publish, tokens in a custom header, and nested claims."""
import base64
import datetime
import itertools
import json
import time

import jwt
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from one_edge import HOST, OneEdge
from origin import plain

HEADER = "Cf-Access-Jwt-Assertion"
SECRET = "a secret of thirty-two bytes or more"
RSA = rsa.generate_private_key(65537, 2048)
# A key whose x has a leading zero byte.
EC = next(key for n in itertools.count(1)
          if (key := ec.derive_private_key(n, ec.SECP256R1())).public_key().public_numbers().x < 2 ** 248)


def url64(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def key_sets() -> dict:
    name, now = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "idp")]), datetime.datetime(2020, 1, 1)
    public, point = RSA.public_key(), EC.public_key().public_numbers()
    certificate = x509.CertificateBuilder(name, name, public, 1, now, now).sign(RSA, hashes.SHA256())
    pem = certificate.public_bytes(Encoding.PEM).decode()
    x5c = [base64.b64encode(certificate.public_bytes(Encoding.DER)).decode()]
    n = public.public_numbers().n.to_bytes(256, "big")
    bare = {"kty": "RSA", "kid": "k", "e": "AQAB", "n": url64(n)}
    full = bare | {"alg": "RS256", "use": "sig"}
    other = full | {"kid": "other", "n": url64(n[:-1] + bytes([n[-1] ^ 2]))}
    return {
        "entra": {"keys": [other, bare | {"use": "sig", "x5t": "k", "x5c": x5c, "issuer": "https://a.example/{tenantid}"}]},
        "google-cognito-okta": {"keys": [other, full]},
        "google-firebase-certificates": {"k": pem},
        "keycloak": {"keys": [bare | {"kid": "e", "alg": "RSA-OAEP", "use": "enc"}, full | {"x5c": x5c, "x5t#S256": "k"}]},
        "auth0": {"keys": [full | {"x5c": x5c, "x5t": "k"}]},
        "cloudflare": {"keys": [full], "public_cert": {"kid": "k", "cert": pem}, "public_certs": [{"kid": "k", "cert": pem}]},
        "uaa": {"keys": [full | {"value": public.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()}]},
        "padded-standard-base64": {"keys": [full | {"n": base64.b64encode(n).decode()}]},
        "x5c-only": {"keys": [{"kty": "RSA", "kid": "k", "x5c": x5c}]},
        "ec-short-x-long-y": {"keys": [{"kty": "EC", "crv": "P-256", "kid": "k", "x": url64(point.x.to_bytes(31, "big")),
                                        "y": url64(point.y.to_bytes(33, "big"))}]},
        "certificate": pem,
        "pkcs1": public.public_bytes(Encoding.PEM, PublicFormat.PKCS1).decode(),
        "pem-with-bom": "\ufeff" + pem.replace("\n", "\r\n"),
        "json-with-bom": "\ufeff\r\n" + json.dumps({"keys": [full], "cert": pem}),
    }


SETS = key_sets()


def token(key=RSA, algorithm: str = "RS256", **claims) -> str:
    return jwt.encode({"sub": "alice", "exp": int(time.time()) + 600} | claims, key, algorithm, headers={"kid": "k"})


@pytest.fixture(scope="module")
def edge(transport, tmp_path_factory):
    rsa_keys = {"keys": "auth0"}
    rules = {name: {"jwt": {"keys": name}} for name in SETS} | {
        "secret": {"jwt": {"keys": "secret", "algorithm": "HS256"}},
        "header": {"jwt": rsa_keys | {"header": HEADER, "cookie": "session"}},
        "hidden": {"jwt": rsa_keys | {"header": HEADER, "forward": False}},
        "exempt": {"jwt": rsa_keys | {"header": HEADER}, "access": [{"name": "all", "action": "exempt"}]},
        "nested": {"jwt": rsa_keys | {"claims": {"realm_access.roles": "admin", "https://a.example/org": "7"}}},
        "asked": {"forward_auth": {"pool": "app", "path": "/verify", "user": "X-User"},
                  "limits": [{"name": "each", "key": "$user", "rate": "1/h"}]},
    }
    routes = {name: {"path": {"prefix": f"/{name}/"}, "proxy": {"pool": "app"}, "guards": [name]} for name in rules}
    for name in "header", "hidden", "exempt":
        routes[name]["cache"] = {"store": "main"}
    routes["nested"]["request_headers"] = {"set": {"X-Roles": "$claim_realm_access_roles"}}
    edge = OneEdge(tmp_path_factory.mktemp("providers"), [{"path": {"prefix": "/"}, "proxy": {"pool": "app"}}, *routes.values()],
                   access_log={"template": "$path token=$header_cf_access_jwt_assertion", "secrets": []})
    for name, content in (SETS | {"secret": f"\ufeff{SECRET} \r\n"}).items():
        (edge.program.folder / name).write_bytes((content if isinstance(content, str) else json.dumps(content)).encode())
    edge.program.config["stores"] = [{"name": "main", "memory": "8MiB"}]
    edge.program.config["guards"] = [{"name": name} | rule for name, rule in rules.items()]
    edge.program.write_config()
    yield edge.over(transport).start()
    edge.stop()


def ask(edge: OneEdge, path: str, *headers: str) -> bytes:
    lines = "".join(f"{header}\r\n" for header in headers)
    return edge.ask(f"GET {path} HTTP/1.1\r\n{lines}Connection: close\r\n".encode() + HOST + b"\r\n")


def status(edge: OneEdge, path: str, *headers: str) -> int:
    return int(ask(edge, path, *headers).split(b" ")[1])


@pytest.mark.parametrize("name", [*SETS, "secret"])
def test_the_keys_verify_a_token_and_no_altered_one(edge, name):
    signer = {"ec-short-x-long-y": (EC, "ES256"), "secret": (SECRET, "HS256")}.get(name, ())
    head, _, signature = (good := token(*signer)).split(".")
    assert status(edge, f"/{name}/", f"Authorization: Bearer {good}") == 200
    assert status(edge, f"/{name}/", f"Authorization: Bearer {head}.{url64(b'{}')}.{signature}") == 401


def test_the_custom_header_replaces_authorization(edge):
    good = token()
    assert status(edge, "/header/bare", f"{HEADER}: {good}", "cf_access_jwt_assertion: other") == 200
    assert status(edge, "/header/own", f"{HEADER.lower()}: Bearer {good}", "Authorization: Bearer for-the-origin") == 200
    assert status(edge, "/header/cookie", f'Cookie: session="{good}"') == 200
    assert status(edge, "/hidden/a", f"{HEADER}: {good}", "Authorization: Bearer for-the-origin") == 200
    assert status(edge, "/header/no", f"Authorization: Bearer {good}") == 401
    assert status(edge, "/header/no", f"{HEADER}: {good}", f"{HEADER}: {good}") == 400
    for path, value, authorization in [("/header/bare", good, None), ("/header/own", f"Bearer {good}", "Bearer for-the-origin"),
                                       ("/header/cookie", good, None), ("/hidden/a", None, "Bearer for-the-origin")]:
        seen = edge.origin.requests(path)[0]
        assert (seen.header(HEADER), seen.header("Authorization")) == (value, authorization), path
        assert seen.header("cf_access_jwt_assertion") is None


@pytest.mark.parametrize("path, control, is_shared", [
    ("/header/personal", "max-age=600", False), ("/exempt/personal", "max-age=600", False),
    ("/header/public", "public, max-age=600", True), ("/hidden/common", "max-age=600", True)])
def test_the_cache_treats_the_header_like_authorization(edge, path, control, is_shared):
    for user in "alice", "bob":
        edge.origin.answers[path] = plain(f"for {user}", Cache_Control=control)
        answer = ask(edge, path, f"{HEADER}: {token(sub=user)}")
    assert answer.endswith(b"for alice" if is_shared else b"for bob")


@pytest.mark.parametrize("path", ["/header/logged", "/unguarded"])
def test_the_access_log_masks_the_header(edge, path):
    assert status(edge, path, f"{HEADER}: {token()}") == 200
    assert edge.log_line(path).endswith("token=***")


def test_nested_claims_are_required_and_become_variables(edge):
    def bearer(*roles: str, **more) -> str:
        return "Authorization: Bearer " + token(**more, realm_access={"roles": roles}, **{"https://a.example/org": 7})
    many_clients = {f"client-{i}": {"roles": ["a", "b"]} for i in range(250)}
    assert status(edge, "/nested/a", bearer("user", "admin", id=2 ** 64)) == 200
    assert edge.origin.requests("/nested/a")[0].header("X-Roles") == "user,admin"
    assert status(edge, "/nested/b", bearer("admin", resource_access=many_clients)) == 200
    assert status(edge, "/nested/c", bearer("user")) == 403


def test_a_limit_counts_the_user_that_ask_names(edge):
    statuses = []
    for user in "ann", "ann", "ben":
        edge.origin.answers["/verify"] = plain("", X_User=user)
        statuses.append(status(edge, "/asked/"))
    assert statuses == [200, 429, 200]
