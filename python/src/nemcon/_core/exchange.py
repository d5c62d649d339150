"""
An HTTP request and its response, by which an operator finds the transaction that the request's code has begun
(docs/operate/operations.md#finding-an-order).
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

TRANSACTION_HEADER = "Nemcon-Transaction"
TRACEPARENT = re.compile("[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}")
MOST_CHARACTERS = 255

_served: ContextVar[Exchange | None] = ContextVar("nemcon_exchange", default=None)


class Exchange:
    def __init__(self, request: str = "", traceparent: str | None = None, key: str = "") -> None:
        """`request` has the method and the quoted path. A query may have a credential, so it is left out."""
        self.request = re.sub("[^ -~]", "?", request[:MOST_CHARACTERS])
        self.key = key
        # The id of the last one. After a repeat of a key, it names the one that has committed.
        self.transaction = ""
        self._traceparent = traceparent if traceparent and TRACEPARENT.fullmatch(traceparent) else ""
        self._of_middleware: Exchange | None = None
        self._is_over = False

    @contextmanager
    def serving(self) -> Iterator[None]:
        token = _served.set(self)
        try:
            yield
        finally:
            # A task that the request has started keeps its context.
            self._is_over = True
            _served.reset(token)

    def for_middleware(self, key: str = "") -> Exchange:
        """The response tells the outcome of the middleware's transaction, whatever its handler or hooks begin."""
        self._of_middleware = Exchange(self.request, self._traceparent, key)
        return self._of_middleware

    def begin_headers(self) -> dict[str, str]:
        headers = {"Nemcon-Request": self.request, "Nemcon-Request-Key": self.key, "traceparent": self._traceparent}
        return {name: value for name, value in headers.items() if value}

    def named_transaction(self) -> str:
        """The value of the response's header. It is empty if no transaction has begun."""
        return (self._of_middleware or self).transaction


def current_exchange() -> Exchange:
    """Code that serves no request gets one without an origin."""
    exchange = _served.get()
    return Exchange() if exchange is None or exchange._is_over else exchange
