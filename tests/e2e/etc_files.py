# SPDX-License-Identifier: Apache-2.0
"""Runs a command with its own files in /etc."""
import pathlib


def with_etc(folder: pathlib.Path, **files: str) -> list[str]:
    """A command prefix that replaces files in /etc."""
    for name, text in files.items():
        (folder / name).write_text(text)
    mounts = "".join(f"mount --bind {folder / name} /etc/{name.replace('_', '.')} && " for name in files)
    return ["unshare", "--mount", "sh", "-c", mounts + 'exec "$@"', "sh"]
