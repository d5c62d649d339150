"""
The tickets and the calls of one run of work. It judges nothing, since nemcon does that by its report
(docs/internals/packages.md#beginning-a-transaction).
"""

import threading
import time
import uuid
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from .._errors import ROLLBACK_HEADER, NemconError, is_shared
from .api import ABORT_S, Api
from .warnings import warn

# It tells nemcon whose probes it has seen.
PROCESS = uuid.uuid4().hex
SHARED_RERUN = (
    "A transaction runs again, since its calls to {0} depend on each other. "
    'To save the first run, give transact the option shared=["{0}"] (docs/use/calls.md#flows).'
)

# The participant and the address of a call.
type Target = dict[str, str]


class Run:
    def __init__(self, api: Api, shared: Sequence[str] | None = None) -> None:
        """`shared` is the option of `transact`, which the holder of a ticket does not know."""
        self.api = api
        self.targets: list[Target] = []
        self.calls: list[dict[str, Any]] = []
        # Those that have ended without a plain 2xx. After one of them, nemcon says whether a call is worth sending.
        self.setbacks: list[dict[str, Any]] = []
        self._shared = shared
        self._state = ""
        self._spare: list[tuple[Target, dict[str, Any]]] = []
        self._lock = threading.Lock()

    @property
    def has_failed_call(self) -> bool:
        return any(call.get("answer", {}).get("status", 500) >= 500 for call in self.calls)

    def open(self, fields: Mapping[str, object], expected: list[Target], headers: Mapping[str, str]) -> dict[str, Any]:
        """Returns nemcon's answer, whose tickets for the expected calls stay here."""
        opened = self.api.ask("/v1/runs", {**fields, "process": PROCESS, "calls": expected}, headers)
        self._state = opened.get("run", "")
        self._spare = list(zip(expected, opened.get("tickets", []), strict=False))
        return opened

    def enter(self, target: Target, method: str, path: str, accept: str) -> tuple[dict[str, Any], dict[str, Any]]:
        """Returns a call's ticket, and its report. Until that has an answer, the call counts as failed."""
        with self._lock:
            at = next((at for at, (expected, _) in enumerate(self._spare) if expected == target), None)
            call = {**target, "method": method, "path": path}
            ticket = self._ask_for_ticket(call) if at is None or self.setbacks else self._spare.pop(at)[1]
            report = {**call, "accept": accept, "ticket": ticket["ticket"]}
            # A report has no room for every futile call, and only the first repeat of a call changes its verdict.
            earlier = [each["ticket"] for each in self.calls if call.items() <= each.items()]
            if not ticket.get("isFutile") or (earlier and ticket["ticket"] not in earlier):
                self.targets.append(target)
                self.calls.append(report)
        self.note_ticket(target["participant"], ticket["ticket"])
        return ticket, report

    def note_ticket(self, participant: str, ticket: str) -> None:
        if is_shared(ticket) and self._shared is not None and participant not in self._shared:
            warn("NEMCON_SHARED_RERUN", SHARED_RERUN.format(participant))

    def _ask_for_ticket(self, call: Mapping[str, str]) -> dict[str, Any]:
        request = {**call, "run": self._state, "calls": len(self.calls), "setbacks": _tries_of(self.setbacks)}
        return self.api.ask("/v1/runs/ticket", request, {})

    def end(self, failure: NemconError | None, is_patient: bool, **ending: object) -> dict[str, Any]:
        """Reports the run, with the failure of its own part. Only a commit or a rerun is worth a long wait."""
        left_s = max(0.0, self.api.deadline - time.monotonic())
        report = {
            "run": self._state,
            "leftMs": int(left_s * 1000),
            "calls": _tries_of(self.calls),
            "unused": [ticket["ticket"] for _, ticket in self._spare],
            "failure": "" if failure is None else _text_of(failure),
            **ending,
        }
        api = Api(self.api.url, ABORT_S + (left_s if is_patient else 0))
        try:
            return api.ask("/v1/runs/end", report, {})
        except NemconError as refusal:
            if not refusal.retryable:
                # The parts would keep their locks until the timeout.
                # If an earlier copy has committed, the answer says so.
                short = {"run": self._state, "leftMs": report["leftMs"], "failure": _text_of(refusal)}
                with suppress(NemconError):
                    return api.ask("/v1/runs/end", short, {})
            raise


def rolled_back_with(status: int) -> dict[str, object]:
    """The ending of work whose own part has rolled back with this response."""
    return {"response": {"status": int(status), "headers": {ROLLBACK_HEADER.lower(): "always"}}}


def _tries_of(calls: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """gRPC repeats a call by itself, with the same ticket, after its callee was unavailable."""
    tries: list[dict[str, Any]] = []
    for call in map(dict, calls):
        tries += [{**call, "isUnreached": True}] * 2 if call.pop("wasRepeated", False) else [call]
    return tries


def _text_of(failure: NemconError) -> str:
    """After a lost connection or a lost answer only another run can commit."""
    is_lost = failure.retryable and failure.reason != "CONFLICT"
    return f"{'RESOURCE_FAILED' if is_lost else failure.reason} {failure.detail}"
