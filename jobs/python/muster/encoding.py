"""JSON as the CLI writes it.

All text is decoded as file names are. Its bytes therefore reach the system unchanged, even on Python 3.6 in the C
locale, where that encoding is ASCII.
"""

import json
import os
import re
from typing import Any, Dict

Json = Dict[str, Any]

# How Python represents a byte that it could not decode (PEP 383).
UNDECODED_BYTE = re.compile(r"[\udc80-\udcff]")
# The longest escaped name. File systems allow 255 bytes, and a conflict adds a suffix.
MAX_ESCAPED_BYTES = 220


def format_json(value: object) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def snake_case(fields: Json) -> Json:
    """Renames the keys of an object, so that it can be passed as keyword arguments."""
    return {"".join("_" + c.lower() if c.isupper() else c for c in name): value for name, value in fields.items()}


def digest(text: str) -> str:
    """Returns the first 20 hexadecimal digits of the SHA-256."""
    import hashlib

    return hashlib.sha256(os.fsencode(text)).hexdigest()[:20]


def escape_path(path: str) -> str:
    """Writes each byte that is not valid UTF-8 as %XX, because neither the CLI nor a Mac can use such a name."""
    return "/".join(map(_escape_name, path.split("/"))) if UNDECODED_BYTE.search(path) else path


def _escape_name(name: str) -> str:
    text = os.fsencode(name).decode(errors="surrogateescape")
    escaped = UNDECODED_BYTE.sub(lambda match: f"%{ord(match[0]) & 0xFF:02X}", text)
    if escaped != text and len(escaped.encode()) > MAX_ESCAPED_BYTES:
        # The end has the extension.
        escaped = f"%{digest(name)}-{escaped[-40:]}"
    return os.fsdecode(escaped.encode())
