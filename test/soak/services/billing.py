"""An enlisted consumer, which writes one row for each message that it is given."""

import os

from nemcon.sqlalchemy import enlist
from sqlalchemy import create_engine, text

engine = create_engine(os.environ["DATABASE"].replace("postgres:", "postgresql+psycopg:"))
service = enlist(engine, participant="billing", url=f"http://{os.environ['COORDINATOR']}")


def bill(messages, _transaction):
    with engine.begin() as connection:
        for message in messages:
            connection.execute(text("INSERT INTO orders VALUES (:order)"), message.body)


service.consume("placed", bill, name="billing", at="shop", timeout_s=10)
