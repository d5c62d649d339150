"""The order service. Its sidecar runs each POST as one transaction with the call to the stock service."""

import json
import os
import sqlite3
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.error import HTTPError
from urllib.request import Request, urlopen

FILE, PORT, STOCK_URL = sys.argv[1:]


def place_order(database: sqlite3.Connection, order: dict[str, object], context: str) -> tuple[int, bytes]:
    saved = database.execute("INSERT INTO orders (item, quantity) VALUES (:item, :quantity)", order)
    post(f"{STOCK_URL}/reserve", json.dumps(order), {"Nemcon-Context": context})
    if order["card"] != "good":
        return 402, b"The card was declined."
    return 201, f"Order {saved.lastrowid} is placed.".encode()


def post(url: str, body: str, headers: dict[str, str]) -> bytes:
    with urlopen(Request(url, body.encode(), {"Content-Type": "application/json", **headers})) as response:
        return bytes(response.read())


def run(database: sqlite3.Connection, statements: list[str]) -> str:
    rows = [database.execute(statement).fetchone() for statement in statements]
    return str(rows[-1] and rows[-1][0])


class Shop(BaseHTTPRequestHandler):
    """Joins as docs/reference/tickets.md describes it. With a framework, its package does this."""

    def join(self, order: dict[str, object]) -> tuple[int, bytes]:
        sidecar, ticket = os.environ["NEMCON_URL"], {"Nemcon-Ticket": self.headers["Nemcon-Ticket"]}
        part = json.loads(post(f"{sidecar}/v1/parts", "{}", ticket))
        database = sqlite3.connect(FILE, isolation_level=None)
        try:
            run(database, ["PRAGMA foreign_keys = ON", "BEGIN", *part["first"]])
            response = place_order(database, order, self.headers["Nemcon-Context"])
            rows = run(database, [run(database, part["last"])])
        finally:
            database.close()  # This rolls back. The sidecar commits the rows with the decision.
        post(sidecar + part["close"], rows, ticket)
        return response

    def do_HEAD(self) -> None:
        """Answers the proxy's probe, which asks whether this service joins."""
        self.send_response(400)
        self.send_header("Nemcon-Failure", "TICKET_REFUSED")
        self.end_headers()

    def do_POST(self) -> None:
        failure = None
        try:
            status, body = self.join(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        except HTTPError as error:
            status, body, failure = error.code, error.read(), error.headers["Nemcon-Failure"]
        self.send_response(status)
        if failure:
            self.send_header("Nemcon-Failure", failure)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
        """The example prints its own account of each request."""


ThreadingHTTPServer(("127.0.0.1", int(PORT)), Shop).serve_forever()
