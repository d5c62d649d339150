"""What the programs on SQLAlchemy share."""

import steps
from sqlalchemy import make_url
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column


class Base(DeclarativeBase):
    pass


class Item(Base):
    __tablename__ = "item"
    name: Mapped[str] = mapped_column(primary_key=True)


def url_for(on_postgres, on_mysql):
    url = make_url(steps.DATABASE_URL)
    driver = f"mysql+{on_mysql}" if url.drivername == "mysql" else f"postgresql+{on_postgres}"
    return url.set(drivername=driver, query={})


class OnEngine(steps.Stack):
    def __init__(self, service, engine, second):
        self.service, self.engine = service, engine
        self.CONNECTIONS = {
            "a model": lambda name: self.add(name, engine),
            "SQL": lambda name: self.execute(f"INSERT INTO item VALUES ('{name}')"),
            "a second pool": lambda name: self.add(name, second),
        }

    def execute(self, sql):
        with self.engine.begin() as connection:
            connection.exec_driver_sql(sql)

    def add(self, name, engine):
        with Session(engine) as session, session.begin():
            session.add(Item(name=name))
