# SPDX-License-Identifier: Apache-2.0
"""Password hashes from crypt(3). Python 3.13 has no module for it."""
import ctypes

_LIBRARY = ctypes.CDLL("libcrypt.so.1")
_LIBRARY.crypt.restype = _LIBRARY.crypt_gensalt.restype = ctypes.c_char_p


def crypt(password: str, setting: str) -> str:
    return _LIBRARY.crypt(password.encode(), setting.encode()).decode()


def random_salt(prefix: str, cost: int = 0) -> str:
    return _LIBRARY.crypt_gensalt(prefix.encode(), ctypes.c_ulong(cost), None, 0).decode()
