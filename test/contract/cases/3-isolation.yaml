# The anomalies have the names that Adya gave them, by which Hermitage lists them.
rule: A request has the isolation that it has without a ticket
cases:
  - case: the level is the pool's
    database: postgres
    steps: [a SELECT current_setting('transaction_isolation')]
  - case: a statement sees what has committed since the request began
    steps:
      [
        1a SELECT id FROM room,
        2a UPDATE stock SET free = 5 WHERE id = 1,
        2 commits,
        1a SELECT free FROM stock WHERE id = 1,
        "1a INSERT INTO seen VALUES ({read})",
      ]
    holds: (SELECT n FROM seen) = 5
    holdsOnOneSnapshot: (SELECT n FROM seen) IN (5, 10)
  - case: no write cycle (G0)
    steps:
      [
        1a BEGIN,
        2a BEGIN,
        1a UPDATE stock SET free = 1 WHERE id = 1,
        2a UPDATE stock SET free = 2 WHERE id = 1,
        1a UPDATE stock SET free = 1 WHERE id = 2,
        1a COMMIT,
        2a UPDATE stock SET free = 2 WHERE id = 2,
        2a COMMIT,
      ]
    holds: (SELECT sum(free) FROM stock) = 4
  - case: no read of a write whose caller aborts (G1a)
    steps:
      [
        1a UPDATE stock SET free = 1,
        2a SELECT free FROM stock WHERE id = 1,
        1 aborts,
        "2a INSERT INTO seen VALUES ({read})",
      ]
    joined: [1]
    holds: (SELECT n FROM seen) = 10
  - case: no intermediate read (G1b)
    steps:
      [
        1a BEGIN,
        1a UPDATE stock SET free = 1,
        2a SELECT free FROM stock WHERE id = 1,
        1a UPDATE stock SET free = 2,
        1a COMMIT,
        "2a INSERT INTO seen VALUES ({read})",
      ]
    holds: (SELECT n FROM seen) IN (10, 2)
  - case: no circular information flow (G1c)
    steps:
      [
        1a BEGIN,
        2a BEGIN,
        1a UPDATE stock SET free = 1 WHERE id = 1,
        2a UPDATE stock SET free = 2 WHERE id = 2,
        1a SELECT free FROM stock WHERE id = 2,
        2a SELECT free FROM stock WHERE id = 1,
        "1a INSERT INTO seen VALUES ({read})",
        "2a INSERT INTO seen VALUES ({read})",
        1a COMMIT,
        2a COMMIT,
      ]
    holds: (SELECT sum(n) FROM seen) > 3
    retried: [mysql]
  - case: an observed transaction does not vanish (OTV)
    steps:
      [
        1a UPDATE stock SET free = 1,
        2a BEGIN,
        2a UPDATE stock SET free = 2 WHERE id = 1,
        1 commits,
        3a SELECT free FROM stock WHERE id = 1,
        "3a INSERT INTO seen VALUES ({read})",
        2a UPDATE stock SET free = 2 WHERE id = 2,
        3a SELECT free FROM stock WHERE id = 2,
        "3a INSERT INTO seen VALUES ({read})",
        2a COMMIT,
      ]
    joined: [1]
    holds: (SELECT min(n) = max(n) AND max(n) < 3 FROM seen)
    holdsOnOneSnapshot: (SELECT count(*) = 2 AND max(n) < 3 FROM seen)
  - case: repeatable read sees no new row (PMP)
    steps:
      [
        1a BEGIN ISOLATION LEVEL REPEATABLE READ,
        1a SELECT count(*) FROM booking,
        "2a INSERT INTO booking VALUES (7, 2)",
        2 commits,
        1a SELECT count(*) FROM booking,
        "1a INSERT INTO seen VALUES ({read})",
        1a COMMIT,
      ]
    holds: NOT EXISTS (SELECT n FROM seen WHERE n > 0)
    aborts: &stronger
      request: asks for stronger isolation than its pool has, or in a part on MySQL for any other
      remedy: set the option `isolation`, or the pool's level
      cause: isolation
      in: [own, sqlalchemy, django, shared, spring, rails, laravel, go, xa]
  - case: repeatable read has no read skew (G-single)
    steps:
      [
        1a SELECT id FROM room,
        1a BEGIN ISOLATION LEVEL REPEATABLE READ,
        1a SELECT free FROM stock WHERE id = 1,
        2a UPDATE stock SET free = 15,
        2 commits,
        "1a SELECT free + {read} FROM stock WHERE id = 2",
        "1a INSERT INTO seen VALUES ({read})",
        1a COMMIT,
      ]
    holds: NOT EXISTS (SELECT n FROM seen WHERE n <> 30)
    aborts: *stronger
  - case: serializable loses no update (P4)
    steps:
      [
        1a BEGIN ISOLATION LEVEL SERIALIZABLE,
        2a BEGIN ISOLATION LEVEL SERIALIZABLE,
        1a SELECT free FROM stock WHERE id = 1,
        2a SELECT free FROM stock WHERE id = 1,
        "1a UPDATE stock SET free = {read} - 1 WHERE id = 1",
        "2a UPDATE stock SET free = {read} - 1 WHERE id = 1",
        1a INSERT INTO seen VALUES (1),
        2a INSERT INTO seen VALUES (2),
        1a COMMIT,
        2a COMMIT,
      ]
    holds: (SELECT free FROM stock WHERE id = 1) + (SELECT count(*) FROM seen) = 10
    retried: true
    aborts: *stronger
  - case: serializable has no write skew (G2-item)
    steps:
      [
        1a BEGIN ISOLATION LEVEL SERIALIZABLE,
        2a BEGIN ISOLATION LEVEL SERIALIZABLE,
        1a SELECT sum(free) FROM stock,
        2a SELECT sum(free) FROM stock,
        "1a UPDATE stock SET free = 0 WHERE id = 1 AND {read} = 30",
        "2a UPDATE stock SET free = 0 WHERE id = 2 AND {read} = 30",
        1a COMMIT,
        2a COMMIT,
      ]
    holds: (SELECT sum(free) FROM stock) > 0
    retried: true
    aborts: *stronger
  - case: serializable has no write skew on a predicate (G2)
    steps:
      [
        1a BEGIN ISOLATION LEVEL SERIALIZABLE,
        2a BEGIN ISOLATION LEVEL SERIALIZABLE,
        1a SELECT count(*) FROM booking,
        2a SELECT count(*) FROM booking,
        "1a INSERT INTO booking SELECT id, 1 FROM room WHERE {read} = 0",
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
        1a COMMIT,
        2a COMMIT,
      ]
    holds: (SELECT count(*) FROM booking) <= 1
    retried: true
    aborts: *stronger
  - case: a stronger level after a write does not lose that write
    steps:
      [a INSERT INTO seen VALUES (1), a BEGIN ISOLATION LEVEL SERIALIZABLE, a INSERT INTO seen VALUES (2), a COMMIT]
    retried: [branch]
    aborts: *stronger
  - case: a lock is not followed by a read of an older snapshot
    database: postgres
    steps:
      [
        1a BEGIN ISOLATION LEVEL REPEATABLE READ,
        1a INSERT INTO seen VALUES (1),
        1a COMMIT,
        2a BEGIN,
        2a SELECT id FROM room FOR UPDATE,
        "2a INSERT INTO booking VALUES (7, 2)",
        2a COMMIT,
        2 commits,
        1a BEGIN,
        1a SELECT id FROM room FOR UPDATE,
        1a SELECT count(*) FROM booking,
        "1a INSERT INTO booking SELECT id, 1 FROM room WHERE {read} = 0",
        1a COMMIT,
      ]
    holds: (SELECT count(*) FROM booking) = 1
    aborts:
      request: takes a lock and then reads, on a snapshot of PostgreSQL that is older than the code expects
      remedy: use read committed throughout, or accept the snapshot with the option `isolation`
      cause: isolation
      in: [own, branch, sqlalchemy, django, shared, spring, rails, laravel, go]
elsewhere:
  - request: above read committed inserts a row, which may serve as a lock, and reads another table in a later local transaction
    remedy: use read committed, or [accept the one snapshot](#isolation)
    in: [own, branch, sqlalchemy, django, shared, spring, rails, laravel, go]
    test: test/contract/defaults.ts
