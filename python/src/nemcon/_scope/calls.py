"""What a scope knows of its outgoing calls."""

import threading

from .._core.client import Branch
from .._errors import NemconError


class ScopeCalls:
    def __init__(self, own: Branch | None) -> None:
        """`own` is the service's branch, if the service has begun the transaction."""
        self.own = own
        self.under_way: set[object] = set()
        self.may_have_written = False
        # The first refusal of a call that may write. The request goes on, but it can't commit.
        self.refusal: NemconError | None = None
        # The origins to which named services have redirected its calls.
        self.redirected_to: set[object] = set()
        # By the name of a call: the status after which clients try again, such as 429.
        self.deferrals: dict[str, int] = {}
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

    def seal(self) -> None:
        """Raises unless the calls allow a commit. The scope has waited for them, but a thread may have begun one."""
        with self._lock:
            self._is_sealed = True
            if self.under_way:
                raise NemconError("INVALID_REQUEST", "A thread began a call while its request ended. Wait for it.")
        if self.refusal is not None:
            raise self.refusal

    def account_of(self, failure: NemconError | None) -> str | None:
        """
        What the coordinator has to hear if the request rolls back. A retry with the same ticket could otherwise join
        again, and commit together with the calls of this try.
        """
        if self.own is not None or not self.has_called:
            return None
        return "Its request has rolled back." if failure is None else f"{failure.reason} {failure.detail}"
