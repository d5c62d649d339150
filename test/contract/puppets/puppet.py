"""What the puppets in Python share. test/contract/puppet.ts describes the protocol."""

import json
import re
import socket
import sys
import threading

import psycopg
from werkzeug.serving import make_server

import nemcon

DATABASE_URL = sys.argv[1]
OPTIONS = {re.sub("([A-Z])", r"_\1", name).lower(): value for name, value in json.loads(sys.argv[2]).items()}


def run_plainly(sql):
    with psycopg.connect(DATABASE_URL, autocommit=True) as connection:
        connection.execute(sql)


def run_pseudo_statement(text):
    """Returns False if the text is SQL."""
    match = re.fullmatch("(SEND|AFTER COMMIT|ON ABORT) (.*)", text)
    if match is None:
        return False
    if match[1] == "SEND":
        nemcon.send("events", int(match[2]))
    else:
        register = nemcon.on_abort if match[1] == "ON ABORT" else nemcon.after_commit
        register(lambda: run_plainly(match[2]))
    return True


def obey(port, connect):
    """`connect()` gives an object with `run(sql)`, which returns rows and a count, and `close()`. Returns the status."""
    connections = {}
    with socket.create_connection(("127.0.0.1", port)) as test, test.makefile() as lines:
        try:
            for line in lines:
                name, text = line.rstrip("\n").split(" ", 1)
                if name == "end":
                    return int(text)
                try:
                    if name not in connections:
                        connections[name] = connect()
                    rows, count = connections[name].run(text)
                    answer = {"rows": [[each if each is None else str(each) for each in row] for row in rows], "count": count}
                except Exception as error:
                    answer = {"error": getattr(error.__cause__, "sqlstate", None) or type(error).__name__}
                test.sendall(json.dumps(answer).encode() + b"\n")
            return 500
        finally:
            for connection in connections.values():
                connection.close()


def serve(app):
    server = make_server("127.0.0.1", 0, app, threaded=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print(server.port, flush=True)
    sys.stdin.read()
