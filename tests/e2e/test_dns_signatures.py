# SPDX-License-Identifier: Apache-2.0
"""Signatures outlast the process that has made them, and nothing that happened to their file does harm."""
import os
import pathlib

import pytest

from signed_site import ZONE, SignedSite, ask
from wait import until

QUESTIONS = [(f"www.{ZONE}", "A"), (ZONE, "SOA"), (ZONE, "DNSKEY"), (f"nobody.{ZONE}", "A"), (f"x.wild.{ZONE}", "TXT")]


@pytest.fixture
def site(tmp_path):
    """ECDSA: two signatures of the same are never the same."""
    site = SignedSite(tmp_path, "nsec", [("ECDSAP256SHA256", "-k")])
    site.gtm.config["state_directory"] = str(tmp_path)
    site.gtm.write_config()
    try:
        yield site.start()
    finally:
        site.stop()


def _kept(site: SignedSite) -> pathlib.Path:
    path = site.folder / f"signatures-{ZONE}."
    until(path.exists, "the signatures are on the disk")
    return path


def _signatures(site: SignedSite) -> dict[tuple[str, str], list[str]]:
    answers = {question: ask(site.port, *question) for question in QUESTIONS}
    return {question: sorted(rrset.to_text() for rrset in answer.answer + answer.authority if rrset.rdtype == 46)
            for question, answer in answers.items()}


def _start_anew(site: SignedSite) -> None:
    site.gtm.kill()
    site.start()


def test_a_new_process_has_the_signatures_of_the_old(site):
    _kept(site)
    before = _signatures(site)
    assert all(before.values())
    _start_anew(site)
    assert _signatures(site) == before
    site.zone.write_text(site.zone.read_text().replace("192.0.2.81", "192.0.2.82"))
    _start_anew(site)
    after = _signatures(site)
    assert [question for question in QUESTIONS if after[question] != before[question]] == QUESTIONS[:1]
    assert "fully validated" in site.delv(*QUESTIONS[0])


def _cut(path: pathlib.Path) -> None:
    os.truncate(path, path.stat().st_size // 2)


def _change(path: pathlib.Path) -> None:
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


def _block(path: pathlib.Path) -> None:
    path.unlink()
    os.mkfifo(path)


@pytest.mark.parametrize("spoil", [_cut, _change, _block, lambda path: path.write_bytes(b"")],
                         ids=["cut", "changed", "pipe", "empty"])
def test_a_spoiled_file_is_told_and_made_anew(site, spoil):
    spoil(path := _kept(site))
    before = _signatures(site)
    _start_anew(site)
    assert "dnssec.recall" in site.gtm.log() and str(path) in site.gtm.log()
    for question in QUESTIONS:
        assert "fully validated" in site.delv(*question)
    after = _signatures(site)
    assert not any(after[question] == before[question] for question in QUESTIONS)
    until(lambda: path.is_file() and path.stat().st_size > 1000, "the file is good again")
    _start_anew(site)
    assert _signatures(site) == after
