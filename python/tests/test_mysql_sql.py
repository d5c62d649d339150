"""The reader of MySQL's statements. tests/test_mysql.py sends what it makes of them to a server."""

from typing import Any

import pytest

from nemcon._core.mysql_sql import MysqlFacts, mysql_facts_of
from nemcon._core.mysql_tokens import Quoting


def read(text: str, sql_mode: str = "") -> MysqlFacts:
    return mysql_facts_of(text, Quoting.of(sql_mode))


@pytest.mark.parametrize(
    ("text", "sql_mode", "is_refused"),
    [
        (r"SELECT 'a\'; COMMIT -- '", "", False),
        (r"SELECT 'a\'; COMMIT -- '", "NO_BACKSLASH_ESCAPES", True),
        (r'SELECT "a\"; COMMIT -- "', "", False),
        (r'SELECT 1 "a\"; COMMIT -- "', "STRICT_ALL_TABLES,ANSI_QUOTES", True),
        ("SELECT 1 `a``; COMMIT`, 'b''; COMMIT'", "", False),
        ("SELECT 1 # ; COMMIT\n -- ; COMMIT\n /* ; COMMIT */;", "", False),
        ("SELECT 1 --1; COMMIT", "", True),
        ("SELECT 1 /* /* */; COMMIT", "", True),
        ("SELECT /*+ MAX_EXECUTION_TIME(1) */ /*!40001 SQL_NO_CACHE */ 1", "", False),
        ("SELECT 1 /*!50000 , GET_LOCK('a', 0)*/", "", True),
        ("SELECT get_lock, 'GET_LOCK(1)' FROM t", "", False),
        ("ROLLBACK WORK TO SAVEPOINT a", "", False),
        ("", "", False),
    ],
)
def test_strings_and_comments_end_where_the_server_ends_them(text: str, sql_mode: str, is_refused: bool) -> None:
    assert (read(text, sql_mode).refusal is not None) == is_refused


@pytest.mark.parametrize(
    ("text", "reads", "writes"),
    [
        (
            "SELECT EXTRACT(YEAR FROM day), t.`from` FROM db.`T` t USE INDEX FOR JOIN (i), u LEFT JOIN (v, w) ON 1",
            "t u v w",
            "",
        ),
        ("SELECT * FROM t, JSON_TABLE(t.a, '$' COLUMNS (b int PATH '$')) j ORDER BY a, b", "t", ""),
        ("SELECT 1 FROM DUAL WHERE EXISTS (TABLE t)", "t", ""),
        ("SELECT * FROM t WHERE a IN (SELECT a FROM u) LOCK IN SHARE MODE", "u", ""),
        ("(SELECT * FROM t) FOR UPDATE", "", ""),
        ("SELECT * FROM information_schema.tables", "", ""),
        ("EXPLAIN UPDATE t SET a = 1", "", ""),
        ("INSERT IGNORE db . t (a) SELECT a FROM u ON DUPLICATE KEY UPDATE a = 1, b = 2", "u", "t"),
        ("REPLACE INTO `t` SET a = 1", "", "t"),
        ("UPDATE t AS a JOIN u b ON 1 SET a.x = b.x", "", "t"),
        ("UPDATE quick SET x = 1. WHERE y IN (TABLE u)", "u", "quick"),
        ("UPDATE t, u SET x = 1", "", "t u"),
        ("WITH c AS (SELECT a FROM u) DELETE QUICK FROM t AS a ORDER BY x, y", "u", "t"),
        ("DELETE a.* FROM t a JOIN u USING (x)", "", "t"),
        ("DELETE FROM a, u USING t PARTITION (p) AS a, u, v", "", "t u"),
    ],
)
def test_tables_are_found(text: str, reads: str, writes: str) -> None:
    tables = read(text).tables
    assert (tables.reads, tables.writes) == (set(reads.split()), set(writes.split()))


@pytest.mark.parametrize(
    ("assignments", "overwrites"),
    [
        ("`free` = %s", True),
        ("free = @computed", True),
        ("note = IFNULL(%(note)s, note)", True),
        ('note = "note" + 1', True),
        ("t.free = 1, t.version = t.version + 1", True),
        ("`free` = (`t`.`free` - %s), sold = %s", True),
        ("`free` = (`t`.`free` - %s), updated_at = %s", False),
        ("free = free DIV 2", False),
        ("changed = NOW()", False),
    ],
)
def test_an_update_overwrites_unless_it_is_relative(assignments: str, overwrites: bool) -> None:
    assert bool(read(f"UPDATE t SET {assignments} WHERE id = 1").tables.overwrites) == overwrites


@pytest.mark.parametrize(
    ("text", "given", "query", "kept"),
    [
        ("UPDATE t SET a = %s, b = '%%s' WHERE c = %s;", [1, 2], "SELECT 1 FROM t WHERE c = %s", (2,)),
        ("UPDATE t SET a = %s", 1, "SELECT 1 FROM t", ()),
        ("UPDATE t SET a = %(a)s LIMIT %(b)s", {"a": 1, "b": 2}, "SELECT 1 FROM t LIMIT %(b)s", {"a": 1, "b": 2}),
        (
            "WITH c AS (SELECT %s) UPDATE t JOIN c ON %s SET a = %s WHERE %s",
            (1, 2, 3, 4),
            "WITH c AS (SELECT %s) SELECT 1 FROM t JOIN c ON %s WHERE %s",
            (1, 2, 4),
        ),
    ],
)
def test_the_guards_query_has_the_clauses_and_values_of_its_update(
    text: str, given: Any, query: str, kept: Any
) -> None:
    made, parameters = read(text).locking_query(given)
    assert (made.split(), parameters) == ([*query.split(), "FOR", "UPDATE"], kept)


def test_only_blocks_with_tables_and_without_a_locking_clause_get_a_shared_lock() -> None:
    text = "SELECT (SELECT 1), (SELECT a FROM t FOR UPDATE), (SELECT a FROM u{0}) FROM v -- why{0}"
    assert read(text.format("")).with_shared_locks() == text.format("\nLOCK IN SHARE MODE")
