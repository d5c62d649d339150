"""As writer.ts, on Python's sqlite3 with the manual's recipe."""

import json
import sqlite3
import sys

from turns import write_turn

database = sqlite3.connect(sys.argv[1], timeout=100)
for line in sys.stdin:
    program = json.loads(line)
    try:
        with write_turn(database, timeout=100):
            found = {name: database.execute(sql).fetchall()[0][0] for name, sql in program["reads"].items()}
            database.execute(program["write"]["sql"], [found[program["write"]["object"]]])
            database.execute("INSERT INTO history VALUES (?, ?)", [program["id"], json.dumps(found)])
        print("ok", flush=True)
    except sqlite3.Error as error:
        print(error, flush=True)
