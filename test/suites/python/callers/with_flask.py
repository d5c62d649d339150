"""Flask with a sync engine of SQLAlchemy."""

import flask
from drawn import respond, serve_wsgi
from models import OnEngine, url_for
from nemcon.sqlalchemy import enlist
from sqlalchemy import create_engine
from steps import PARTICIPANT


class Stack(OnEngine):
    def response(self, status):
        return flask.Response(status=status)


engine, second = (create_engine(url_for("psycopg", "pymysql")) for _ in range(2))
stack = Stack(enlist(engine, participant=PARTICIPANT), engine, second)
app = flask.Flask(__name__)


@app.route("/", methods=["GET", "POST"])
@app.post("/<path>")
def view(path=""):
    return respond(stack, path, flask.request.get_data())


app.wsgi_app = stack.service.wsgi(app.wsgi_app)
serve_wsgi(app)
