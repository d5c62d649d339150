rule: A request never misses the writes of its own transaction
cases:
  - case: two calls insert into one table
    steps: [1a INSERT INTO seen VALUES (1), 2a INSERT INTO seen VALUES (2)]
    calls: [1, 2]
  - case: two calls use different tables, and the second catches an error
    steps: [1a INSERT INTO seen VALUES (1), 2a INSERT INTO room VALUES (7), 2a SELECT id FROM room]
    calls: [1, 2]
  - case: a call reads what the first has written
    steps:
      &booking [
        "1a INSERT INTO booking VALUES (7, 1)",
        2a SELECT count(*) FROM booking,
        "2a INSERT INTO booking SELECT id, 2 FROM room WHERE {read} = 0",
      ]
    calls: [1, 2]
    retried: [sqlalchemy, django]
    aborts: &unseen
      request: may read what another call of the same transaction has changed, in a service that can't share a session
      remedy: merge the calls, name different rows [by their keys](tickets.md#what-to-expect), or in Node and Python [share a session](../use/calls.md#flows)
      cause: booking|stock|own earlier call
      in: [own, sqlalchemy, django, spring, rails, laravel, go, xa]
  - case: two calls change different rows of one table, by their keys
    steps:
      [
        1a UPDATE stock SET free = free - 1 WHERE id = 1,
        2a SELECT free FROM stock WHERE id = 2,
        "2a UPDATE stock SET free = {read} - 1 WHERE id = 2",
      ]
    calls: [1, 2]
    retried: [sqlalchemy, django]
    aborts:
      request: uses other rows of a table that another call has changed, in a service without the option `client`
      remedy: give it that option, or set `independentCalls` (`independent_calls`)
      cause: stock
      in: [own, sqlalchemy, django]
  - case: a call reads by its key the row that the first has changed
    steps:
      [
        1a UPDATE stock SET free = free - 1 WHERE id = 1,
        2a SELECT free FROM stock WHERE id = 1,
        "2a INSERT INTO seen VALUES ({read})",
      ]
    calls: [1, 2]
    retried: [sqlalchemy, django]
    aborts: *unseen
  - case: the later call has the first ticket
    steps: *booking
    calls: [2, 1]
    retried: [sqlalchemy, django]
    aborts: *unseen
  - case: the read is in a transaction that is rolled back
    steps:
      [
        "1a INSERT INTO booking VALUES (7, 1)",
        2a BEGIN,
        2a SELECT count(*) FROM booking,
        2a ROLLBACK,
        "2a INSERT INTO seen VALUES ({read})",
      ]
    calls: [1, 2]
    retried: [sqlalchemy, django]
    aborts: *unseen
elsewhere:
  - request: "changes a table, and then reads it through a replica's pool or another pool without a ticket"
    remedy: "read that table through the pool that has written"
    in: [own, sqlalchemy, django, shared, go]
    test: test/suites/node/enlist/isolation.test.ts
  - request: "calls a service of the same participant from within a local transaction, or leaves a local transaction idle for 3 seconds while another call waits"
    remedy: "make calls outside the local transaction"
    in: [branch, mysql, shared]
    test: test/suites/node/enlist/branch.test.ts
