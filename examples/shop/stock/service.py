"""The stock team's service: shows the stock, takes deliveries, and reserves items in its callers' transactions."""

import json
import os
import sqlite3
from contextlib import closing, nullcontext
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import nemcon
from turns import write_turn

SHOW = "SELECT item, price, delivered - sold AS left FROM stock"
DELIVER = (
    "UPDATE stock SET delivered = delivered + :quantity WHERE item = :item RETURNING item, delivered - sold AS left"
)
RESERVE = "UPDATE stock SET sold = sold + ? WHERE item = ? AND sold + ? <= delivered RETURNING price"


def reserve(ticket, item, quantity):
    if not isinstance(quantity, int) or quantity < 1:
        return 409, {"error": "A quantity is a whole number from 1."}
    with nemcon.join(ticket) as stock:
        rows = stock.sql(RESERVE, [quantity, item, quantity]).rows
    return (200, {"price": rows[0][0]}) if rows else (409, {"error": "There is not enough in stock."})


def run(sql, parameters=(), transaction=nullcontext):
    """Uses the service's own connection."""
    with closing(sqlite3.connect("stock.db")) as database, transaction(database):
        database.row_factory = sqlite3.Row
        return [dict(row) for row in database.execute(sql, parameters)]


class Stock(BaseHTTPRequestHandler):
    def do_GET(self):
        self.answer(200, run(SHOW))

    def do_HEAD(self):
        """Answers a caller's probe, which asks whether this service joins."""
        self.send_response(400)
        self.send_header("Nemcon-Failure", "TICKET_REFUSED")
        self.end_headers()

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        try:
            if self.path != "/reservations":
                self.answer(200, run(DELIVER, body, write_turn))
            elif "Nemcon-Ticket" in self.headers:
                self.answer(*reserve(self.headers["Nemcon-Ticket"], body.get("item"), body.get("quantity")))
            else:
                self.answer(400, {"error": "A reservation needs a Nemcon-Ticket."})
        except (sqlite3.IntegrityError, sqlite3.OperationalError, nemcon.NemconError) as error:
            # An order is in doubt, or the caller's transaction is over: nothing was changed.
            self.answer(503, {"error": str(error)})

    def answer(self, status, body):
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode() + b"\n")


ThreadingHTTPServer.request_queue_size = 128
server = ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", 0))), Stock)
print(f"http://127.0.0.1:{server.server_port}", flush=True)
server.serve_forever()
