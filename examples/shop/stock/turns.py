# turns.py
import os
import sqlite3
import time
from contextlib import contextmanager, suppress


@contextmanager
def write_turn(database, timeout=5):
    """A write transaction that begins when no branch of nemcon is prepared."""
    file = database.execute("PRAGMA database_list").fetchone()[2]
    start = time.monotonic()
    while True:
        database.execute("BEGIN IMMEDIATE")
        try:
            waited = time.monotonic() - start
            is_prepared = database.execute("SELECT 1 FROM nemcon_held LIMIT 1").fetchall()
            gives_way = waited < timeout / 2 and is_claimed(f"{file}-claim-participant")
            if not is_prepared and not gives_way:
                yield
                if database.in_transaction:
                    database.execute("COMMIT")
                return
        finally:
            if database.in_transaction:
                database.execute("ROLLBACK")
        if waited > timeout:
            raise sqlite3.OperationalError("database is locked")
        claim(f"{file}-claim-application", min(0.02 + waited / 2, 0.2))
        time.sleep(0.003)


def is_claimed(path):
    with suppress(OSError):
        return 0 < os.path.getmtime(path) - time.time() < 1


def claim(path, seconds):
    with suppress(OSError), open(path, "a"):
        os.utime(path, (time.time() + seconds,) * 2)
