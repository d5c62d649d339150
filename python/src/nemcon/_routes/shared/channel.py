"""Sends a part's native statements to its participant."""

import json
import math
import time
from collections.abc import Sequence
from typing import Any, Literal
from urllib.parse import quote

from ..._core.api import Api
from ..._core.client import Branch
from ..._core.values import from_json, to_json
from ..._effects.join import TIMEOUT_S
from ..._errors import NemconError, TransactionAborted


class Channel(Api):
    def __init__(self, branch: Branch, deadline: float) -> None:
        """`deadline` is the caller's, and is infinite if that is not known."""
        super().__init__(branch.transaction._api.url, TIMEOUT_S)
        self._branch = branch
        self._callers_deadline = deadline

    def texts(self, statement: str, values: Sequence[object] = ()) -> list[Any]:
        """Runs a statement of nemcon's own, which must not fail."""
        reply = self._send("query", statement, values)
        if error := reply["head"].get("error"):
            raise NemconError(
                "OPERATION_FAILED", f"Setting up the shared session failed with SQLSTATE {error['code']}."
            )
        return list(reply["rows"])

    def messages(self, command: Literal["prepare", "execute"], text: str, values: list[Any], layout: object) -> bytes:
        """Returns what the database has answered, which may be an error."""
        return bytes(from_json(self._send(command, text, [*values, json.dumps(layout)])["rows"][0][0]))

    def _send(self, command: str, text: str, values: Sequence[object]) -> Any:
        transaction = self._branch.transaction
        is_known = math.isfinite(self._callers_deadline)
        self.deadline = self._callers_deadline if is_known else time.monotonic() + TIMEOUT_S
        operation = {"sql": text, "parameters": to_json(values)}
        body = {"operations": [operation], "native": command, "timeoutMs": self.left_ms()}
        path = f"{transaction.id}/branches/{quote(self._branch.participant, '')}"
        try:
            answer = self.post(path, body, transaction._headers)
        except TransactionAborted:
            raise
        except NemconError as error:
            raise _explained(error) from None
        if "reply" not in answer:
            raise NemconError("COORDINATOR_UNREACHABLE", answer.get("detail", "No result came."), retryable=True)
        return answer["reply"]


def _explained(error: NemconError) -> NemconError:
    if error._abort_reason == "STATEMENT_REFUSED":
        return NemconError("INVALID_REQUEST", f"A statement is refused in a shared session. {error.detail}")
    return error
