"""The contract's puppet for Django."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pymysql
from django import db, http, urls
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from puppet import ADDRESS, BUSY_TIMEOUT_S, FILE, MYSQL, OPTIONS, obey, run_pseudo_statement, serve


class Connection:
    """Django has one connection for each thread."""

    def __init__(self):
        self.thread = ThreadPoolExecutor(1)
        self.atomic = ExitStack()

    def run(self, sql):
        return self.thread.submit(self.execute, sql).result()

    def execute(self, sql):
        if run_pseudo_statement(sql):
            return [], 0
        if sql.startswith("BEGIN"):
            self.atomic.enter_context(db.transaction.atomic())
            if sql != "BEGIN":
                self.execute(sql.replace("BEGIN", "SET TRANSACTION"))
        elif sql in ("COMMIT", "ROLLBACK"):
            if sql == "ROLLBACK" and db.connection.in_atomic_block:
                db.transaction.set_rollback(True)
            self.atomic.close()
        else:
            with db.connection.cursor() as cursor:
                cursor.execute(sql)
                return (cursor.fetchall(), 0) if cursor.description else ([], max(cursor.rowcount, 0))
        return [], 0

    def close(self):
        with self.thread:
            self.thread.submit(self.execute, "ROLLBACK")
            self.thread.submit(db.connections.close_all)


database = {
    "ENGINE": "django.db.backends.postgresql",
    "NAME": ADDRESS.path[1:],
    "USER": ADDRESS.username,
    "HOST": ADDRESS.hostname,
    "PORT": ADDRESS.port,
    "OPTIONS": {"pool": {"max_size": 12}},
}
if MYSQL:
    database |= {"ENGINE": "django.db.backends.mysql", "OPTIONS": {"isolation_level": MYSQL["level"]}}
    if MYSQL["driver"] == "pymysql":
        pymysql.install_as_MySQLdb()
if FILE:
    options = {"transaction_mode": "IMMEDIATE", "timeout": BUSY_TIMEOUT_S}
    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": FILE, "OPTIONS": options}
settings.configure(
    DATABASES={"default": database},
    MIDDLEWARE=["nemcon.django.Middleware"],
    NEMCON=OPTIONS,
    ROOT_URLCONF=__name__,
    SECRET_KEY="test",
)
urlpatterns = [urls.path("<int:port>", lambda _, port: http.HttpResponse(status=obey(port, Connection)))]
serve(get_wsgi_application())
