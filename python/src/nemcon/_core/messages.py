"""Messages as a program sends and receives them."""

import json
import math
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from .._errors import NemconError
from .context import current_request

NAME_LENGTH = 256
NO_TRANSACTION = (
    "send needs a running transaction. Run it and its writes in service.atomic(work). "
    "A hook of on_commit or after_commit is too late: send before the commit."
)


@dataclass(frozen=True)
class Message:
    position: int
    key: str
    body: Any
    # The id of the transaction that sent it.
    transaction: str
    committed_at: datetime
    # Whether an operator has asked to try it again, so that later messages may have been handled before it.
    was_parked: bool


def received(given: dict[str, Any], was_parked: bool) -> Message:
    """Each call copies the body, since a handler that runs again must not see what its first run changed in it."""
    committed_at = datetime.fromisoformat(given["committedAt"].replace("Z", "+00:00"))
    body = json.loads(json.dumps(given["body"]))
    return Message(given["position"], given["key"], body, given["transaction"], committed_at, was_parked)


def check_name(name: object, what: str) -> None:
    if not isinstance(name, str) or not 0 < len(name) <= NAME_LENGTH:
        raise NemconError("INVALID_REQUEST", f"{what} must be a text of 1 to {NAME_LENGTH} characters.")


def message_operation(topic: str, body: object, key: str, delay_s: float) -> dict[str, Any]:
    """Copies the body, which the program may change before the message leaves."""
    if not 0 <= delay_s < math.inf:
        raise NemconError("INVALID_REQUEST", f"delay_s must be 0 or more seconds, not {delay_s!r}.")
    delay = {"delayMs": math.ceil(delay_s * 1000)} if delay_s else {}
    return {"message": {"topic": topic, "key": key, "body": json.loads(json.dumps(body, allow_nan=False)), **delay}}


def send(topic: str, body: object, *, key: str = "", delay_s: float = 0, at: str | None = None) -> None:
    """
    Adds a message that exists only if the running transaction and the local transaction around this call commit.
    It never blocks. `at` is the participant with the topic: by default that of the service.
    """
    request = current_request()
    if request is None or not request.is_open:
        raise NemconError("INVALID_REQUEST", NO_TRANSACTION)
    # Code that catches these errors must not commit its writes without their message.
    try:
        check_name(topic, "The topic of a message")
        if key != "":
            check_name(key, "The key of a message")
        operation = message_operation(topic, body, key, delay_s)
    except NemconError as refusal:
        request.fail(refusal)
        raise
    except (TypeError, ValueError, RecursionError) as error:
        raise request.fail(NemconError("INVALID_REQUEST", f"A message for {topic} is not JSON: {error}")) from error
    request.join.hold(operation, at)
