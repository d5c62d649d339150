rule: Messages and after-commit work follow the work around them
cases:
  - case: messages commit with their request, in their order
    steps: [a SEND 1, a BEGIN, a INSERT INTO seen VALUES (1), a SEND 2, a COMMIT, a SEND 3]
    holds: (SELECT count(*) FROM seen) = 1
    sent: [1, 2, 3]
  - case: an aborted request has sent nothing
    steps: [1a INSERT INTO seen VALUES (1), 1a SEND 1, 2a SEND 2, 1 aborts]
    holds: (SELECT count(*) FROM seen) = 0
    sent: [2]
  - case: a local rollback drops its messages, and no others
    steps: [a SEND 1, a BEGIN, a SEND 2, a INSERT INTO seen VALUES (1), a SEND 3, a ROLLBACK, a SEND 4]
    holds: (SELECT count(*) FROM seen) = 0
    sent: [1, 4]
  - case: a rollback to a savepoint drops the later messages
    steps:
      - a BEGIN
      - a SEND 1
      - a SAVEPOINT one
      - a SEND 2
      - a SAVEPOINT two
      - a SEND 3
      - a RELEASE SAVEPOINT two
      - a ROLLBACK TO SAVEPOINT one
      - a SEND 4
      - a COMMIT
    holds: "true"
    sent: [1, 4]
  - case: a COMMIT that rolls back for a caught error drops the messages
    database: postgres
    steps: [a BEGIN, a SEND 1, a UPDATE stock SET free = -1, a COMMIT, a SEND 2]
    holds: "true"
    sent: [2]
  - case: a request that runs again sends once
    steps:
      - 1a UPDATE stock SET free = free - 1 WHERE id = 1
      - 2a SELECT free FROM stock WHERE id = 1
      - 2a SEND {read}
      - 2a UPDATE stock SET free = {read} - 1 WHERE id = 1
    holds: (SELECT free FROM stock WHERE id = 1) = 8
    retried: true
    sent: [9]
  - case: after-commit work sees the commit, and that of a local rollback does not run
    steps:
      - a ON ABORT INSERT INTO seen VALUES (1000)
      - a BEGIN
      - a AFTER COMMIT INSERT INTO seen VALUES (2000)
      - a ON ABORT INSERT INTO seen VALUES (100)
      - a ROLLBACK
      - a AFTER COMMIT INSERT INTO seen SELECT free FROM stock WHERE id = 1
      - a UPDATE stock SET free = free - 1 WHERE id = 1
    holds: coalesce((SELECT sum(n) FROM seen), 0) = 109
    sent: []
  - case: after an abort only the work for an abort runs
    steps: [1a AFTER COMMIT INSERT INTO seen VALUES (10), 1a ON ABORT INSERT INTO seen VALUES (1), 1 aborts]
    holds: coalesce((SELECT sum(n) FROM seen), 0) = 1
    sent: []
elsewhere:
  - request: rolls a local transaction back, after a `send`, `afterCommit` or `onAbort` that may belong to other work beside it
    remedy: use a loop in place of `Promise.all` or threads, or make these calls afterwards
    in: [own, branch, mysql, sqlalchemy, django, shared]
    test: test/suites/node/enlist/effects.test.ts
