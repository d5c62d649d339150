rule: Locks, constraints, relative updates and version columns hold until the decision
cases:
  - case: relative updates take turns, also after a read
    steps:
      [
        1a UPDATE stock SET free = free - 1 WHERE id = 1,
        2a SELECT free FROM stock WHERE id = 1,
        "2a UPDATE stock SET free = free - 1, version = version + 1 WHERE id = 1",
      ]
    holds: (SELECT free FROM stock WHERE id = 1) = 8
  - case: the last items go to one of three buyers, after the first has aborted
    steps:
      [
        1a UPDATE stock SET free = free - 10 WHERE id = 1,
        2a UPDATE stock SET free = free - 10 WHERE id = 1 AND free >= 10,
        3a UPDATE stock SET free = free - 10 WHERE id = 1 AND free >= 10,
        1 aborts,
        "2a INSERT INTO seen VALUES ({count})",
        "3a INSERT INTO seen VALUES ({count})",
      ]
    joined: [1]
    holds: (SELECT sum(n) FROM seen) = 1
    retried: true
  - case: a write after a locking read waits its turn
    steps:
      [
        1a UPDATE stock SET free = free - 1 WHERE id = 1,
        2a BEGIN,
        2a SELECT free FROM stock WHERE id = 1 FOR UPDATE,
        "2a UPDATE stock SET free = {read} - 1 WHERE id = 1",
        2a COMMIT,
      ]
    holds: (SELECT free FROM stock WHERE id = 1) = 8
  # The second request's first read is a transaction of its own. Under InnoDB's REPEATABLE READ it would fix the snapshot.
  - case: a read after a row lock sees what the last holder wrote
    steps:
      [
        1a BEGIN,
        1a SELECT id FROM room FOR UPDATE,
        2a SELECT free FROM stock,
        2a BEGIN,
        2a SELECT id FROM room FOR UPDATE,
        "1a INSERT INTO booking VALUES (7, 1)",
        1a COMMIT,
        2a SELECT count(*) FROM booking,
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
        2a COMMIT,
      ]
    holds: (SELECT count(*) FROM booking) = 1
  - case: a subquery and a common table expression after a row lock see what the last holder wrote
    database: xa
    steps:
      [
        1a BEGIN,
        1a SELECT id FROM room FOR UPDATE,
        2a SELECT free FROM stock,
        2a BEGIN,
        2a SELECT id FROM room FOR UPDATE,
        "1a INSERT INTO booking VALUES (7, 1)",
        1a COMMIT,
        "2a SELECT (SELECT count(*) FROM booking) + 10 * count(*) FROM (SELECT guest FROM `booking` LIMIT 5) b WHERE ') select' <> '' # )",
        "2a INSERT INTO seen VALUES ({read})",
        "2a SELECT n FROM (WITH b AS (SELECT guest FROM booking) SELECT count(*) AS n FROM b) c;",
        "2a INSERT INTO seen VALUES ({read})",
        2a COMMIT,
      ]
    joined: [1, 2]
    holds: (SELECT sum(n) FROM seen) = 12
  - case: a look at the schema takes the snapshot too
    database: xa
    steps:
      [
        2a SHOW TABLES,
        "1a INSERT INTO booking VALUES (7, 1)",
        1 commits,
        2a BEGIN,
        2a SELECT id FROM room FOR UPDATE,
        2a SELECT count(*) FROM booking,
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
        2a SELECT count(*) > 0 FROM information_schema.tables WHERE table_schema = DATABASE(),
        "2a INSERT INTO seen VALUES ({read})",
        2a COMMIT,
      ]
    joined: [1, 2]
    holds: (SELECT count(*) FROM booking) = 1 AND (SELECT n FROM seen) = 1
  - case: a UNION after a row lock does not read an older snapshot
    database: xa
    steps:
      [
        2a SELECT free FROM stock,
        "1a INSERT INTO booking VALUES (7, 1)",
        1 commits,
        2a BEGIN,
        2a SELECT id FROM room FOR UPDATE,
        2a SELECT count(*) FROM booking UNION ALL SELECT count(*) FROM seen,
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
        2a COMMIT,
      ]
    joined: [1, 2]
    holds: (SELECT count(*) FROM booking) = 1
    retried: [xa]
  - case: a join that locks only one of its tables does not read the others from an older snapshot
    database: xa
    steps:
      [
        2a SELECT free FROM stock,
        "1a INSERT INTO booking VALUES (7, 1)",
        1 commits,
        2a BEGIN,
        2a SELECT r.id FROM room r FOR UPDATE OF r,
        2a SELECT count(b.guest) FROM room r LEFT JOIN booking b ON b.room = r.id FOR UPDATE OF r,
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
        2a COMMIT,
      ]
    joined: [1, 2]
    holds: (SELECT count(*) FROM booking) = 1
    retried: [xa]
  - case: a subquery of the locking query does not read an older snapshot
    database: mysql
    steps:
      [
        2a SELECT free FROM stock,
        "1a INSERT INTO booking VALUES (7, 1)",
        1 commits,
        2a BEGIN,
        2a SELECT (SELECT count(*) FROM booking b WHERE b.room = r.id) FROM room r FOR UPDATE,
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
        2a COMMIT,
      ]
    joined: [1, 2]
    holds: (SELECT count(*) FROM booking) = 1
  - case: a view after a row lock does not read an older snapshot
    database: mysql
    steps:
      [
        2a SELECT free FROM stock,
        "1a INSERT INTO booking VALUES (7, 1)",
        1 commits,
        2a BEGIN,
        2a SELECT id FROM room FOR UPDATE,
        2a SELECT n FROM `booked`,
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
        2a COMMIT,
      ]
    joined: [1, 2]
    holds: (SELECT count(*) FROM booking) = 1
    retried: [xa]
  - case: a stored function after a row lock does not read an older snapshot
    database: mysql
    steps:
      [
        2a SELECT free FROM stock,
        "1a INSERT INTO booking VALUES (7, 1)",
        1 commits,
        2a BEGIN,
        2a SELECT id FROM room FOR UPDATE,
        2a SELECT Bookings (),
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
        2a COMMIT,
      ]
    joined: [1, 2]
    holds: (SELECT count(*) FROM booking) = 1
    retried: [xa]
  - case: a trigger after a row lock does not read an older snapshot
    database: mysql
    steps:
      [
        2a SELECT free FROM stock,
        "1a INSERT INTO booking VALUES (7, 1)",
        1 commits,
        2a BEGIN,
        2a SELECT id FROM room FOR UPDATE,
        2a INSERT INTO claim VALUES (2),
        2a COMMIT,
      ]
    joined: [1, 2]
    holds: (SELECT count(*) FROM booking) = 1
    retried: [xa]
  - case: a procedure after a row lock does not read an older snapshot
    database: mysql
    steps:
      [
        2a SELECT free FROM stock,
        "1a INSERT INTO booking VALUES (7, 1)",
        1 commits,
        2a BEGIN,
        2a SELECT id FROM room FOR UPDATE,
        2a CALL book(2),
        2a COMMIT,
      ]
    joined: [1, 2]
    holds: (SELECT count(*) FROM booking) = 1
    retried: [xa]
  - case: a stored function takes the snapshot too
    database: xa
    steps:
      [
        2a SELECT bookings(),
        "1a INSERT INTO booking VALUES (7, 1)",
        1 commits,
        2a BEGIN,
        2a SELECT id FROM room FOR UPDATE,
        2a SELECT count(*) FROM booking,
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
        2a COMMIT,
      ]
    joined: [1, 2]
    holds: (SELECT count(*) FROM booking) = 1
  - case: each statement of a procedure outside a transaction has a new snapshot
    database: xa
    steps: [1a UPDATE room SET id = id, "1a INSERT INTO booking VALUES (7, 1)", 2a CALL wait_and_book(2), 1 commits]
    joined: [1, 2]
    holds: (SELECT count(*) FROM booking) = 1
    retried: [xa]
  - case: a query with JSON_TABLE, or beside the catalog, does not read an older snapshot
    database: xa
    steps:
      [
        2a SELECT free FROM stock,
        3a SELECT free FROM stock,
        "1a INSERT INTO booking VALUES (7, 1)",
        1 commits,
        2a SELECT id FROM room FOR SHARE,
        "2a SELECT count(*) FROM booking, JSON_TABLE('[1]', '$[*]' COLUMNS (n int PATH '$')) j",
        "2a INSERT INTO seen VALUES ({read})",
        3a SELECT id FROM room FOR SHARE,
        3a SELECT count(*) FROM booking WHERE EXISTS (SELECT 1 FROM information_schema.schemata),
        "3a INSERT INTO seen VALUES ({read})",
      ]
    joined: [1, 2, 3]
    holds: (SELECT sum(n) FROM seen) = 2
    retried: [xa]
  - case: a full-text search does not miss the request's own insert
    database: xa
    steps:
      [
        a SELECT count(*) FROM review WHERE MATCH (body) AGAINST ('balcony'),
        a INSERT INTO review VALUES ('balcony'),
        a SELECT count(*) > 0 FROM review WHERE MATCH (body) AGAINST ('balcony'),
        "a INSERT INTO seen VALUES ({read})",
      ]
    holds: (SELECT n FROM seen) = 1
    aborts:
      request: writes to a table, and then searches its full-text index
      remedy: search before the write
      cause: full-text
      in: [xa]
  - case: '"find, then insert" runs once'
    database: xa
    steps:
      [
        1a BEGIN,
        2a BEGIN,
        1a SELECT count(*) FROM booking WHERE room = 1,
        2a SELECT count(*) FROM booking WHERE room = 2,
        "1a INSERT INTO booking VALUES (1, 1)",
        "2a INSERT INTO booking VALUES (2, 2)",
        1a COMMIT,
        2a COMMIT,
      ]
    joined: [1, 2]
    holds: (SELECT count(*) FROM booking) = 2
  - case: a session's lock on MySQL does not end before the decision
    database: xa
    steps: [a INSERT INTO seen VALUES (1), "a SELECT GET_LOCK('a', 0)", a SELECT RELEASE_ALL_LOCKS()]
    aborts:
      request: takes a lock for the session, by `pg_advisory_lock` or `GET_LOCK`
      remedy: use `pg_advisory_xact_lock`, or lock a row
      cause: GET_LOCK
      in: [xa]
  - case: a read after an advisory lock sees what the last holder wrote
    database: postgres
    steps:
      [
        1a BEGIN,
        1a SELECT 1 FROM pg_advisory_xact_lock(7),
        2a BEGIN,
        2a SELECT 1 FROM pg_advisory_xact_lock(7),
        "1a INSERT INTO booking VALUES (7, 1)",
        1a COMMIT,
        2a SELECT count(*) FROM booking,
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
        2a COMMIT,
      ]
    holds: (SELECT count(*) FROM booking) = 1
  - case: a session's advisory lock outlasts its unlock
    database: postgres
    steps:
      [
        1a SELECT 1 FROM pg_advisory_lock(7),
        "1a INSERT INTO booking VALUES (7, 1)",
        1a SELECT pg_advisory_unlock(7),
        2a SELECT 1 FROM pg_advisory_lock(7),
        2a SELECT count(*) FROM booking,
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
        2a SELECT pg_advisory_unlock(7),
      ]
    holds: (SELECT count(*) FROM booking) <= 1
    aborts:
      request: takes a lock for the session, by `pg_advisory_lock` or `GET_LOCK`
      remedy: use `pg_advisory_xact_lock`, or lock a row
      cause: advisory
      in: [branch, mysql, shared, spring, rails, laravel, go]
  - case: a session's advisory lock outlasts an unlock in a transaction that is rolled back
    database: postgres
    steps:
      [
        1a SELECT 1 FROM pg_advisory_lock(7),
        "1a INSERT INTO booking VALUES (7, 1)",
        1a BEGIN,
        1a SELECT pg_advisory_unlock(7),
        1a ROLLBACK,
        2a SELECT 1 FROM pg_advisory_lock(7),
        2a SELECT count(*) FROM booking,
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
        2a SELECT pg_advisory_unlock(7),
      ]
    holds: (SELECT count(*) FROM booking) <= 1
    aborts:
      request: takes a lock for the session, by `pg_advisory_lock` or `GET_LOCK`
      remedy: use `pg_advisory_xact_lock`, or lock a row
      cause: advisory
      in: [branch, mysql, shared, spring, rails, laravel, go]
  - case: a gap lock keeps a second booking out
    database: mysql
    needsGapLocks: true
    steps:
      [
        1a BEGIN,
        2a BEGIN,
        1a SELECT count(*) FROM booking WHERE room = 7 FOR UPDATE,
        2a SELECT count(*) FROM booking WHERE room = 7 FOR UPDATE,
        "1a INSERT INTO booking SELECT id, 1 FROM room WHERE {read} = 0",
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
        1a COMMIT,
        2a COMMIT,
      ]
    holds: (SELECT count(*) FROM booking) = 1
    retried: true
  - case: a unique key admits one of two, and the other handles the error
    steps:
      [
        1a INSERT INTO room VALUES (8),
        2a INSERT INTO room VALUES (8),
        "1a INSERT INTO seen VALUES ({count})",
        "2a INSERT INTO seen VALUES ({count})",
      ]
    holds: (SELECT sum(n) = 1 AND count(*) = 2 FROM seen)
  - case: a version column refuses the stale write by itself
    steps:
      [
        "1a UPDATE stock SET free = 9, version = 1 WHERE id = 1",
        2a SELECT free FROM stock WHERE id = 1,
        "2a UPDATE stock SET free = 5, version = 1 WHERE id = 1 AND version = 0",
        "2a INSERT INTO seen VALUES ({count})",
      ]
    holds: (SELECT free FROM stock WHERE id = 1) = 9 AND (SELECT n FROM seen) = 0
  - case: SKIP LOCKED gives each job to one worker
    steps:
      [
        1a BEGIN,
        1a SELECT id FROM stock ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED,
        "1a DELETE FROM stock WHERE id = {read}",
        1a COMMIT,
        2a BEGIN,
        2a SELECT id FROM stock ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED,
        "2a DELETE FROM stock WHERE id = {read}",
        2a COMMIT,
      ]
    holds: (SELECT count(*) FROM stock) = 0
  - case: the loser of a deadlock runs again
    steps:
      [
        1a BEGIN,
        2a BEGIN,
        1a UPDATE stock SET free = free - 1 WHERE id = 1,
        2a UPDATE stock SET free = free - 5 WHERE id = 2,
        2a UPDATE stock SET free = free + 5 WHERE id = 1,
        1a UPDATE stock SET free = free + 1 WHERE id = 2,
        1a COMMIT,
        2a COMMIT,
      ]
    joined: [1, 2]
    holds: (SELECT min(free) = 14 AND max(free) = 16 FROM stock)
    retried: true
elsewhere:
  - request: "meets a serialization failure, a deadlock or [the guard](#the-guard), or blocks an older transaction in [a deadlock over databases](../use/calls.md#hot-rows-and-deadlocks)"
    remedy: "give the caller [more attempts](#reruns), since the reason is `CONFLICT`"
    test: test/suites/node/enlist/isolation.test.ts
  - request: "does not get a lock, also with `NOWAIT`"
    remedy: "give the caller [more attempts](#reruns)"
    in: [branch, mysql, shared]
    test: test/suites/node/enlist/branch.test.ts
  - request: "has a statement cancelled, or a lock wait time out"
    remedy: "give the caller [more attempts](#reruns) if the participant has cancelled a lock wait; otherwise shorten the statement"
    in: [own]
    test: test/suites/node/enlist/statements.test.ts
