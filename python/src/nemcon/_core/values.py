"""Parameters and results in the JSON forms that keep their types and digits."""

import base64
import json
import math
from collections.abc import Iterable, Mapping
from datetime import UTC, date, datetime
from decimal import Decimal
from enum import Enum
from typing import Any
from uuid import UUID

from .._errors import NemconError


def to_json(value: object) -> object:
    if value is None or isinstance(value, (int, str)):
        return value
    if isinstance(value, float):
        return {"real": value if math.isfinite(value) else json.dumps(value)}
    if isinstance(value, Decimal):
        return {"decimal": format(value, "f")}
    if isinstance(value, (bytes, bytearray, memoryview)):
        return {"blob": base64.b64encode(value).decode()}
    if isinstance(value, datetime) and value.utcoffset() is not None:
        return {"timestamp": value.astimezone(UTC).isoformat().replace("+00:00", "Z")}
    if isinstance(value, (date, UUID)):
        return str(value)
    if isinstance(value, (list, tuple)):
        return [to_json(each) for each in value]
    if isinstance(value, Mapping):
        return {"json": dict(value)}
    raise TypeError(f"A {type(value).__name__} can't be a parameter.")


def from_json(value: Any) -> Any:
    if not isinstance(value, dict):
        return value
    if "blob" in value:
        return base64.b64decode(value["blob"])
    return int(value["integer"]) if "integer" in value else float(value["real"])


def check_stored(result: object, path: str = "result") -> None:
    """A repeat gets the result from JSON, and has to get what the first call got. A tuple may become a list."""
    parts: Iterable[tuple[object, object]] = ()
    if isinstance(result, dict) and all(type(name) is str for name in result):
        parts = result.items()
    elif isinstance(result, list) or type(result) is tuple:
        parts = enumerate(result)
    elif not (result is None or isinstance(result, (str, int, float))) or isinstance(result, Enum):
        raise NemconError(
            "INVALID_REQUEST",
            f"With a key the work's result is stored as JSON, and a repeat would get another {path}. "
            "Return texts, numbers, lists, and dictionaries whose keys are texts.",
        )
    for name, part in parts:
        check_stored(part, f"{path}[{name!r}]")
