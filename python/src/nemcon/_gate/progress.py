"""The header beside a ticket, by which a busy callee orders its queue, and learns that the transaction has a key."""

import math
import re
import time
from dataclasses import dataclass

CALL_HEADER = "Nemcon-Call"
# Each step gets a share of a callee's pool, so their number is limited.
LAST_STEP = 16
LONGEST_MS = 999_999_999


@dataclass
class Progress:
    # How far the transaction has got: 1 for its first call, and one more for each later or nested call.
    step: int = 1
    # When the caller gives up, by `time.monotonic`.
    deadline: float = math.inf
    # Whether the transaction commits once however often it is asked for.
    is_keyed: bool = False

    @property
    def left_s(self) -> float:
        return max(0.0, self.deadline - time.monotonic())

    def next_call(self) -> str:
        """Counts an outgoing call, and returns its header."""
        self.step += 1
        left_ms = self.left_s * 1000
        left = "" if left_ms > LONGEST_MS else f", left-ms={math.ceil(left_ms)}"
        return f"step={self.step}{left}{', keyed=1' if self.is_keyed else ''}"


def progress_in(header: str) -> Progress:
    """A missing or malformed field has its default, and unknown fields are left to later releases."""
    progress = Progress(is_keyed=bool(re.search(r"(?:^|, *)keyed=1(?:,|$)", header)))
    if step := re.search(r"(?:^|, *)step=([1-9][0-9]{0,8})(?:,|$)", header):
        progress.step = min(int(step[1]), LAST_STEP)
    if left_ms := re.search(r"(?:^|, *)left-ms=([0-9]{1,9})(?:,|$)", header):
        progress.deadline = time.monotonic() + int(left_ms[1]) / 1000
    return progress
