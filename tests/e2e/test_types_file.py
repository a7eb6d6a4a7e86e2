# SPDX-License-Identifier: Apache-2.0
"""`files.types_file`: MIME types from a file of nginx or Apache."""
import copy

import pytest
import yaml

from clients import curl
from cluster import WWW
from one_edge import OneEdge
from program import run_tool
from wait import until

FILES = {
    "nginx": '\ntypes {\r\n  text/x-a a; # b;\n  text/x-b\n    B c;\n  "text/x-d; charset=koi8-r" d;\n  image/x-c c;}',
    "bare": "text/x-a a; text/x-b b c; 'text/x-d; charset=koi8-r' d; image/x-c c;",
    "apache": '\ufeff# a {comment};\r\ntext/x-none\r\ntext/x-a\ta\ntext/x-b .b c\n"text/x-d; charset=koi8-r" d\nimage/x-c c',
}


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    edge = OneEdge(tmp_path_factory.mktemp("types"))
    root = edge.program.folder / "www"
    root.mkdir()
    for extension in ("a", "b", "c", "d", "html"):
        (root / f"file.{extension}").write_text("text")
    for name, text in FILES.items():
        (edge.program.folder / name).write_text(text, encoding="utf-8")
        edge.program.config["services"][0]["routes"].append({"path": {"prefix": f"/{name}/"}, "files": {
            "root": str(root), "strip_prefix": True, "types_file": name, "types": {"A": "x/own"}, "charset": "utf-8"}})
    edge.program.write_config()
    try:
        yield edge.start()
    finally:
        edge.stop()


def content_type(edge, path: str) -> str:
    lines = curl(edge.url + path, "-I", "-H", f"Host: {WWW}").body.lower().splitlines()
    return next(line.removeprefix("content-type: ") for line in lines if line.startswith("content-type: "))


@pytest.mark.parametrize("name", FILES)
def test_formats(edge, name):
    assert [content_type(edge, f"/{name}/file.{extension}") for extension in ("a", "b", "c", "d", "html")] == [
        "x/own", "text/x-b; charset=utf-8", "image/x-c", "text/x-d; charset=koi8-r", "application/octet-stream"]


def test_a_reload_reads_the_file(edge):
    (edge.program.folder / "bare").write_text("x/new html;")
    edge.reload()
    until(lambda: content_type(edge, "/bare/file.html") == "x/new", "the new type is sent")


@pytest.mark.parametrize("text, error", [
    (None, "No such file"),
    ("#" * (1 << 20) + "\n", "larger than 1 MiB"),
    ("types {\ntext/html html\ntext/css css;\n}", 'line 3: expected an extension or ";", found "text/css"'),
    ("types {\ntext/html html;", 'line 2: expected "}", found the end of the file'),
    ("text/css css\nhtml text/html\n", 'line 2: expected a MIME type such as text/html, found "html"'),
    ('"text/html;\r\nSet-Cookie: a" html;', "line 1: expected a MIME type such as text/html, found a control"),
], ids=range(6))
def test_errors(edge, tmp_path, text, error):
    config = copy.deepcopy(edge.program.config)
    del config["services"][0]["routes"][-2:]
    if text:
        (tmp_path / "nginx").write_text(text)
    (tmp_path / "edge.yaml").write_text(yaml.safe_dump(config))
    assert error in run_tool("meridian-edge", "--check", tmp_path / "edge.yaml", status=78)
