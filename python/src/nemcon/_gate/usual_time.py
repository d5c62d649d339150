"""How much of its time work usually needs once it is admitted, and so how long the next can wait."""

import math

# Work begins only with this share of its time left, beside the time that it usually needs.
SPARE_SHARE = 0.1
MOST_SHARE = 7 / 8
MARGIN = 1.25
WEIGHT = 1 / 16
# If no work ends during this share of a waiter's time, that alone shows that too little is left.
UNMEASURED_WAIT_SHARE = (1 - SPARE_SHARE) / (1 + MARGIN)


class UsualTime:
    """Both times are averaged, and not their ratio, so one caller's short deadlines do not shorten every wait."""

    def __init__(self) -> None:
        self._used_s = 0.0
        self._left_s = 0.0
        self._is_outdated = False

    def note_idle(self) -> None:
        """Whatever has slowed earlier work may be over, so the next work that ends begins a new average."""
        self._is_outdated = True

    def note(self, used_s: float, left_s: float) -> None:
        if math.isfinite(left_s):
            if self._is_outdated:
                self._used_s = 0.0
                self._left_s = 0.0
                self._is_outdated = False
            self._used_s += (min(used_s, left_s) - self._used_s) * WEIGHT
            self._left_s += (left_s - self._left_s) * WEIGHT

    def patience_s(self, left_s: float) -> float:
        share = 1 - min(MOST_SHARE, SPARE_SHARE + MARGIN * self._used_s / (self._left_s + 0.001))
        return left_s * (max(share, UNMEASURED_WAIT_SHARE) if self._is_outdated else share)
