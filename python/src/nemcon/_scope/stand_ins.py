"""Chooses the stand-in for a database's drivers."""

from .dbapi import StandIn
from .loan import Loan
from .mysql_dbapi import MysqlStandIn
from .sqlite_dbapi import SqliteStandIn

STAND_INS = {"postgresql": StandIn, "mysql": MysqlStandIn, "sqlite": SqliteStandIn}


def stand_in_for(loan: Loan) -> StandIn:
    return STAND_INS[loan.scope.source.vendor](loan)
