"""An application on the system's SQLite. Each line of input has statements for one file, and gets one in answer."""

import json
import sqlite3
import sys


def decoded(value):
    kind, text = value
    return {"n": lambda _: None, "i": int, "r": float, "t": str, "b": bytes.fromhex}[kind](text)


def compare_folded(a, b):
    return (a.lower() > b.lower()) - (a.lower() < b.lower())


def connect(file, folds_all):
    database = sqlite3.connect(file, isolation_level=None, timeout=30)
    database.text_factory = lambda data: data.decode(errors="replace")
    database.execute("PRAGMA foreign_keys = ON")
    database.execute("PRAGMA synchronous = OFF")
    if folds_all:
        database.create_collation("NOCASE", compare_folded)
    return database


def run(database, statement, parameters):
    """Gives the statement's rows as texts, or None if it has failed."""
    try:
        rows = database.execute(statement, [decoded(each) for each in parameters]).fetchall()
    except sqlite3.Error:
        return None
    return [[each if isinstance(each, str) else repr(each) for each in row] for row in rows]


connections = {}
for line in sys.stdin:
    job = json.loads(line)
    if job["file"] not in connections:
        connections[job["file"]] = connect(job["file"], job["foldsAll"])
    print(json.dumps([run(connections[job["file"]], *each) for each in job["statements"]]), flush=True)
