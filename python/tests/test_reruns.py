"""A rerun saves an ORM's object again, or fails with the cause."""

from contextlib import nullcontext

import pytest
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column
from stacks import Alchemy, admin, sell

import nemcon


class Base(DeclarativeBase):
    pass


class Line(Base):
    __tablename__ = "sale_line"
    place: Mapped[int] = mapped_column(primary_key=True)
    sale: Mapped[str | None]


@pytest.mark.parametrize(
    "way", ["changed before", "made before", "older", "loaded", "made", "merged", "expired", "refreshed"]
)
def test_a_rerun_loses_no_change_of_an_object(sync_api: Alchemy, way: str) -> None:
    admin.execute(f"{sell('a')}; INSERT INTO sale_line VALUES (NULL, 1)")
    conflicts = ["DO $$ BEGIN RAISE serialization_failure; END $$"]
    session = Session(sync_api.engine, expire_on_commit=way == "expired")
    with session:
        older = Line(place=2) if way in ("made before", "merged") else session.get_one(Line, 1)
    if way == "changed before":
        older.sale = "a"

    def work() -> None:
        with session, session.begin():
            within = {"loaded": lambda: session.get_one(Line, 1), "made": lambda: Line(place=2)}
            line = session.merge(older) if way == "merged" else within.get(way, lambda: older)()
            session.add(line)
            if way == "refreshed":
                session.refresh(line)
            if way != "changed before":
                line.sale = "a"
            if way == "older":
                session.flush()
                session.refresh(line)
        if conflicts:
            sync_api.auto(conflicts.pop())

    is_stale = way.endswith("before")
    with pytest.raises(nemcon.NemconError, match="of a Line again") if is_stale else nullcontext():
        sync_api.atomic(work)
    with admin.transaction():
        admin.execute("LOCK sale_line")
        assert admin.execute("SELECT count(sale) FROM sale_line").fetchone() == (0 if is_stale else 1,)
