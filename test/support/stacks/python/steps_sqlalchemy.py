"""As steps.py, with Flask and SQLAlchemy, and without the shop. It knows the steps SQL, CALL, SEND, DIE and RAISE."""

import json
import os
import signal
import sys
from contextlib import suppress

import flask
import nemcon
import requests
import sqlalchemy
from nemcon.sqlalchemy import enlist
from werkzeug.serving import make_server

database, port, services = sys.argv[1:]
address = sqlalchemy.make_url(database)
driver = f"mysql+{os.environ.get('MYSQL_DRIVER', 'mysqldb')}" if address.drivername == "mysql" else "postgresql+psycopg"
engine = sqlalchemy.create_engine(address.set(drivername=driver))
service = enlist(engine, services=json.loads(services), participant="sqlalchemy")
app = flask.Flask(__name__)


@app.post("/<path:_path>")
def order(_path):
    for step in flask.request.json["steps"]:
        word, _, rest = step.partition(" ")
        if word == "CALL":
            url, _, body = rest.partition(" ")
            requests.post(url, data=body, headers={"Content-Type": "application/json"}, timeout=200)
        elif word == "SEND":
            nemcon.send("events", rest)
        elif word == "DIE":
            with suppress(FileNotFoundError):
                os.remove(rest)
                os.kill(os.getpid(), signal.SIGKILL)
        elif word == "RAISE":
            raise RuntimeError("The handler has failed.")
        else:
            with engine.begin() as connection:
                connection.exec_driver_sql(step, execution_options={"no_parameters": True})
    return ""


server = make_server("127.0.0.1", int(port), service.wsgi(app), threaded=True)
print(port, flush=True)
server.serve_forever()
