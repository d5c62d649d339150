"""What a scope knows of its outgoing calls."""

import threading
from typing import NamedTuple

from .._core.client import Branch
from .._errors import NemconError
from .call_content import Content


class RefusedCall(NamedTuple):
    name: str
    content: Content
    ticket: str
    status: int


class ScopeCalls:
    def __init__(self, own: Branch | None) -> None:
        """`own` is the service's branch, if the service has begun the transaction."""
        self.own = own
        self.under_way: set[object] = set()
        # The calls that a gateway may have refused. Their tickets prevent a commit until the calls are repeated.
        self.refused: list[RefusedCall] = []
        # By the name of a call: the abort that its callee's outage has caused.
        self.outages: dict[str, NemconError] = {}
        # The failures of calls that another run would meet too.
        self.lasting_failures: list[NemconError] = []
        self._is_sealed = False
        self.has_called = False
        self._lock = threading.Lock()

    def add(self, call: object) -> bool:
        """Returns False if the scope has begun to prepare."""
        with self._lock:
            if not self._is_sealed:
                self.under_way.add(call)
                self.has_called = True
            return not self._is_sealed

    def take_refused(self, name: str, content: Content, sameness: str) -> RefusedCall | None:
        with self._lock:
            for call in self.refused:
                if call.name == name and call.content.sameness(call.status, content) == sameness:
                    self.refused.remove(call)
                    return call
        return None

    def seal(self) -> None:
        """The scope has waited for its calls, but another thread may have begun one since."""
        with self._lock:
            self._is_sealed = True
            if self.under_way:
                raise NemconError("INVALID_REQUEST", "A thread began a call while its request ended. Wait for it.")

    def account_of(self, failure: NemconError | None) -> str | None:
        """
        What the coordinator has to hear if the request rolls back. A retry with the same ticket could otherwise join
        again, and commit together with the calls of this try.
        """
        if self.own is not None or not self.has_called:
            return None
        return "Its request has rolled back." if failure is None else f"{failure.reason} {failure.detail}"
