"""JSON and a hash for the servers, without the modules `json` and `hashlib`.

Importing those two doubles the time that a server takes to start, and starting servers is most of this test's cost.
So this file calls the C half of `json` directly, with the arguments that `json` would pass.
"""

from __future__ import annotations

import _json

TYPE_CHECKING = False  # `typing` is slow to import too.
if TYPE_CHECKING:
    from typing import Any

    Json = dict[str, Any]

PRIME = 2**127 - 1
EXPONENT = 65537


class DecoderOptions:
    strict = True
    object_hook = None
    object_pairs_hook = None
    parse_float = float
    parse_int = int
    parse_constant = float


SCANNER = _json.make_scanner(DecoderOptions)  # type: ignore[arg-type]
ENCODER = _json.make_encoder(None, repr, _json.encode_basestring_ascii, None, ":", ",", False, False, False)


def decode(line: str) -> Json:
    value: Json = SCANNER(line, 0)[0]
    return value


def encode(value: Json) -> str:
    """Returns one line, with its line feed."""
    return "".join(ENCODER(value, 0)) + "\n"


def fingerprint(text: str) -> int:
    """A hash of 127 bits. The power spreads a small change of the text over all of them."""
    return pow(int.from_bytes(text.encode(), "big"), EXPONENT, PRIME)
