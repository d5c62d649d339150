"""Learns from the sidecar's proxy what becomes of a response (docs/internals/packages.md#work-after-the-response)."""

import json
import threading
from collections.abc import Callable
from contextlib import closing
from http.client import HTTPConnection, HTTPException, HTTPResponse
from urllib.parse import urlsplit

from .._core.api import Api
from .._core.context import without_context
from .._core.warnings import log

# The sidecar accepts at once, and tells the fate by the deadline of the transaction.
ACCEPT_S = 5.0
# How long the proxy keeps a response for the work.
PROXY_WAIT_S = 5.0


def follow_response(url: str, context: str, transaction: str, work: Callable[[str], object]) -> None:
    """
    To be called before the response is sent. Runs `work` in a thread, with `committed`, `aborted` or `discarded`,
    while the proxy waits. It does not run if the sidecar has not begun the transaction, or has died.
    """
    connection = HTTPConnection(urlsplit(Api(url, ACCEPT_S).address).netloc, timeout=ACCEPT_S)
    try:
        body = json.dumps({"context": context})
        connection.request("POST", "/v1/pending-work", body, {"Content-Type": "application/json"})
        socket = connection.sock
        response = connection.getresponse()
    except OSError, HTTPException:
        connection.close()
        return
    if response.status != 200:
        response.close()
        connection.close()
        return
    socket.settimeout(None)
    with without_context():
        threading.Thread(target=_await_fate, args=(response, transaction, work), name="nemcon", daemon=True).start()


def _await_fate(response: HTTPResponse, transaction: str, work: Callable[[str], object]) -> None:
    with closing(response):
        try:
            if fate := response.readline().decode().strip():
                work(fate)
        except Exception:
            log.exception("The work that follows a response has failed.", extra={"transaction": transaction})
