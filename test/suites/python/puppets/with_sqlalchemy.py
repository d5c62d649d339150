"""The contract's puppet for Flask and SQLAlchemy."""

import flask
import sqlalchemy
from nemcon.sqlalchemy import enlist
from puppet import BUSY_TIMEOUT_S, DATABASE_URL, FILE, MYSQL, OPTIONS, obey, run_pseudo_statement, serve

if FILE:
    engine = sqlalchemy.create_engine(DATABASE_URL, pool_size=12, connect_args={"timeout": BUSY_TIMEOUT_S})
    sqlalchemy.event.listen(engine, "connect", lambda connection, _: connection.execute("PRAGMA foreign_keys = ON"))
elif MYSQL:
    url = sqlalchemy.make_url(DATABASE_URL).set(drivername=f"mysql+{MYSQL['driver']}", query={})
    engine = sqlalchemy.create_engine(url, pool_size=12, isolation_level=MYSQL["level"].upper())
else:
    engine = sqlalchemy.create_engine(
        DATABASE_URL.replace("postgres:", "postgresql+psycopg:", 1),
        pool_size=12,
        # The manual's advice for a pooler without prepared statements.
        connect_args={"prepare_threshold": None} if "pooled" in DATABASE_URL else {},
    )


class Connection:
    def __init__(self):
        self.db = engine.connect()

    def run(self, sql):
        if run_pseudo_statement(sql):
            return [], 0
        if sql.startswith("BEGIN"):
            level = sql.partition("ISOLATION LEVEL ")[2] or self.db.default_isolation_level
            self.db.execution_options(isolation_level=level, postgresql_readonly=sql.endswith("READ ONLY")).begin()
            if FILE:
                self.execute("BEGIN IMMEDIATE")
            if MYSQL and sql.endswith("READ ONLY"):
                self.execute("SET TRANSACTION READ ONLY")
        elif sql == "COMMIT":
            self.db.commit()
        elif sql == "ROLLBACK":
            self.db.rollback()
        elif self.db.in_transaction():
            return self.execute(sql)
        else:
            with self.db.execution_options(isolation_level="AUTOCOMMIT", postgresql_readonly=False).begin():
                return self.execute(sql)
        return [], 0

    def execute(self, sql):
        result = self.db.exec_driver_sql(sql, execution_options={"no_parameters": True})
        return (result.all(), 0) if result.returns_rows else ([], max(result.rowcount, 0))

    def close(self):
        self.db.close()


app = flask.Flask(__name__)
app.route("/<int:port>", methods=["GET", "POST"])(lambda port: ("", obey(port, Connection)))
serve(enlist(engine, **OPTIONS).wsgi(app))
