"""What the puppets in Python share. test/contract/puppet.ts describes the protocol."""

import json
import re
import socket
import sqlite3
import sys
import threading
from contextlib import closing
from urllib.parse import parse_qsl, urlsplit

import nemcon
import psycopg
import pymysql
from werkzeug.serving import make_server

DATABASE_URL = sys.argv[1]
ADDRESS = urlsplit(DATABASE_URL)
# An address of MySQL has `driver`, by SQLAlchemy's name for it, and `level` in its query.
MYSQL = dict(parse_qsl(ADDRESS.query)) if ADDRESS.scheme == "mysql" else None
# None on a server.
FILE = DATABASE_URL.removeprefix("sqlite:///") if DATABASE_URL.startswith("sqlite:") else None
BUSY_TIMEOUT_S = 200
OPTIONS = {re.sub("([A-Z])", r"_\1", name).lower(): value for name, value in json.loads(sys.argv[2]).items()}


def run_plainly(sql):
    if FILE:
        connection = sqlite3.connect(FILE, timeout=BUSY_TIMEOUT_S, isolation_level=None)
    elif MYSQL:
        place = {"host": ADDRESS.hostname, "port": ADDRESS.port, "database": ADDRESS.path[1:]}
        connection = pymysql.connect(**place, user=ADDRESS.username, autocommit=True)
    else:
        connection = psycopg.connect(DATABASE_URL, autocommit=True)
    with closing(connection):
        connection.cursor().execute(sql)


def name_of(error):
    """SQLite has no states, and its guards are known by their message."""
    if MYSQL:
        number = (error.__cause__ or error).args[0]
        # mysqlclient gives no state, and the test knows a deadlock by that.
        return "40001" if number == 1213 else str(number)
    return str(error) if FILE else getattr(error.__cause__, "sqlstate", None) or type(error).__name__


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
    """Returns the status.

    `connect()` gives an object with `run(sql)`, which returns rows and a count, and `close()`.
    """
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
                    answer = {
                        "rows": [[each if each is None else str(each) for each in row] for row in rows],
                        "count": count,
                    }
                except Exception as error:
                    answer = {"error": name_of(error)}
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
