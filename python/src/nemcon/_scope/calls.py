"""What a scope knows of its outgoing calls."""

import math
import threading
from collections.abc import Callable

from .._core.api import Api
from .._core.run import Run, Target
from .._effects.join import TIMEOUT_S, Join
from .._errors import NemconError
from .._gate.progress import Progress


class ScopeCalls:
    def __init__(self, run: Run | None) -> None:
        """`run` is given if the service has begun the transaction. A request with a ticket opens one for its calls."""
        self.run = run
        self.under_way: set[object] = set()
        self.may_have_written = False
        # The origins to which named services have redirected its calls.
        self.redirected_to: set[object] = set()
        # Each may fail the scope before it prepares, by the answer to a call that it does not wait for.
        self.last_checks: list[Callable[[], object]] = []
        self._is_sealed = False
        self._lock = threading.Lock()
        self._opening = threading.Lock()

    def add(self, call: object) -> bool:
        """Returns False if the scope has begun to prepare."""
        with self._lock:
            if not self._is_sealed:
                self.under_way.add(call)
            return not self._is_sealed

    def run_for(self, first: Target, join: Join, progress: Progress) -> Run:
        with self._opening:
            if self.run is None:
                left_s = TIMEOUT_S if math.isinf(progress.deadline) else progress.left_s
                with join.shared_join(None, left_s) as own:
                    run = Run(Api(own.transaction._api.url, left_s))
                    joins = {"ticket": join.ticket, "isHeld": True}
                    run.open({"participant": own.participant, "joins": joins}, [first], {})
                self.run = run
            return self.run

    def seal(self) -> None:
        """The scope has waited for its calls, but a thread may have begun another."""
        with self._lock:
            self._is_sealed = True
            if self.under_way:
                raise NemconError("INVALID_REQUEST", "A thread began a call while its request ended. Wait for it.")
        for check in self.last_checks:
            check()
