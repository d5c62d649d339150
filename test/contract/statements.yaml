# What the readers of SQL find in a statement, in Node and in Python. A list that is left out is empty.
# reads: tables read without a lock. locks: tables named by a locking read. overwrites: what the guard watches.
# An entry without `dialect` is PostgreSQL's, which is the only one that Python reads.
- { sql: "SELECT 1" }
- { sql: "SELECT free FROM stock WHERE id = $1", reads: [stock] }
- { sql: "TABLE stock", reads: [stock] }
- {
    sql: 'SELECT s.free FROM ONLY shop."Stock" s, room JOIN booking b USING (id) ORDER BY a, b',
    reads: [booking, room, stock],
  }
- {
    sql: "SELECT * FROM (stock LEFT JOIN room ON a = b), LATERAL (SELECT a, b FROM booking) c",
    reads: [booking, room, stock],
  }
- { sql: "SELECT extract(year FROM day), a IS DISTINCT FROM b FROM generate_series(1, 2)" }
- { sql: "SELECT 'Anna''s update', share, s.update FROM stock s -- FOR UPDATE", reads: [stock] }
- { sql: "SELECT id, delete FROM stock WHERE (update = free)", reads: [stock] }
- { sql: "SELECT a AS from, b AS into, key share FROM stock", reads: [stock] }
- { sql: "SELECT 1 FROM values JOIN perform ON values = 1 JOIN update ON a = b", reads: [perform, update, values] }
- { sql: "SELECT 1 FROM unnest($1) WITH ORDINALITY AS n, stock", reads: [stock] }
- { sql: "SELECT .5, 1. FROM stock", reads: [stock] }
- { sql: "UPDATE truncate SET free = 1", writes: [truncate], overwrites: [truncate] }
- { sql: "UPDATE set SET set = 1", writes: [set], overwrites: [set] }
- { sql: "UPDATE stock SET free = CASE WHEN matched THEN 1 END", writes: [stock], overwrites: [stock] }
- { sql: "SELECT free FROM stock FOR UPDATE", locks: [stock] }
- { sql: "SELECT free FROM stock FOR NO KEY UPDATE SKIP LOCKED", locks: [stock] }
- { sql: "SELECT free FROM stock FOR SHARE OF stock", locks: [stock] }
- { sql: "SELECT free FROM stock FOR KEY SHARE", reads: [stock], locks: [stock] }
- { sql: "SELECT 1 FROM stock, room FOR UPDATE OF room", reads: [room, stock], locks: [room, stock] }
- { sql: "SELECT 1 FROM room WHERE id IN (SELECT room FROM booking) FOR UPDATE", reads: [booking], locks: [room] }
- { sql: "INSERT INTO booking (room, guest) VALUES (7, 'a'), (8, 'b')", writes: [booking] }
- { sql: "INSERT INTO booking SELECT id FROM room", reads: [room], writes: [booking] }
- { sql: "DELETE FROM booking USING room WHERE guest = 'a'", reads: [room], writes: [booking] }
- { sql: "WITH gone AS (DELETE FROM booking RETURNING a, b) SELECT 1", writes: [booking] }
- { sql: "TRUNCATE TABLE booking, room", writes: [booking, room] }
- { sql: "UPDATE stock SET free = 9 WHERE free > 0", writes: [stock], overwrites: [stock] }
- { sql: 'UPDATE ONLY shop."stock" AS s SET "free" = $1 RETURNING free', writes: [stock], overwrites: [stock] }
- { sql: "UPDATE stock SET sold = true", writes: [stock], overwrites: [stock] }
- { sql: "UPDATE stock SET status = 'sold'::status", writes: [stock], overwrites: [stock] }
- { sql: "UPDATE stock SET (free, name) = (1, 'a')", writes: [stock], overwrites: [stock] }
- { sql: "UPDATE stock SET free = $1, version = version + 1", writes: [stock], overwrites: [stock] }
- { sql: "UPDATE stock SET free = CASE WHEN id = 1 THEN 5 ELSE free END", writes: [stock], overwrites: [stock] }
- { sql: "WITH s AS (UPDATE stock SET free = 1 RETURNING id) SELECT 1", writes: [stock], overwrites: [stock] }
- { sql: "UPDATE stock SET free = 9, sold = sold + 1", writes: [stock], overwrites: [stock] }
- { sql: "UPDATE stock SET sold = sold + 1, updated_by = $1", writes: [stock], overwrites: [stock] }
- { sql: "UPDATE stock SET (free, updated_at) = ($1, $2)", writes: [stock], overwrites: [stock] }
- { sql: 'UPDATE "stock" SET "free" = "free" - 1, "stock"."updated_at" = $1', writes: [stock] }
- { sql: 'UPDATE stock SET free = free - 1, version = version + 1, "updatedAt" = $1', writes: [stock] }
- { sql: "UPDATE stock SET updated_on = $1, modified = $1, last_modified_date = $1", writes: [stock] }
- { sql: 'UPDATE "stock" SET "free" = (coalesce("stock"."free", 0) - $1)', writes: [stock] }
- { sql: "UPDATE stock SET free = $1, note = coalesce($2, note)", writes: [stock], overwrites: [stock] }
- { sql: "UPDATE stock SET free = v.free FROM (VALUES (1, 9)) v (id, free)", writes: [stock], overwrites: [stock] }
- { sql: "UPDATE stock SET free = 1, revision = revision + 1", writes: [stock], overwrites: [stock] }
- { sql: "UPDATE stock SET free = greatest(free, 5)", writes: [stock] }
- { sql: "UPDATE stock SET changed = now()", writes: [stock] }
- { sql: "INSERT INTO stock VALUES (1, 9) ON CONFLICT DO NOTHING", writes: [stock] }
- {
    sql: "INSERT INTO stock VALUES (1, 9) ON CONFLICT (id) DO UPDATE SET free = excluded.free",
    writes: [stock],
    overwrites: [stock],
  }
- {
    sql: "INSERT INTO stock VALUES (1, 9) ON CONFLICT (id) DO UPDATE SET free = stock.free + excluded.free",
    writes: [stock],
  }
- {
    sql: "MERGE INTO stock USING room ON a = b WHEN MATCHED THEN UPDATE SET free = 1 WHEN NOT MATCHED THEN INSERT (free) VALUES (1)",
    reads: [room],
    writes: [stock],
    overwrites: [stock],
  }
- { dialect: mysql, sql: "SELECT title FROM `note` WHERE title = 'Anna\\'s update' # FOR UPDATE", reads: [note] }
- { dialect: mysql, sql: "SELECT free FROM stock LOCK IN SHARE MODE", locks: [stock] }
- { dialect: mysql, sql: "INSERT IGNORE stock SET free = 1", writes: [stock] }
- { dialect: mysql, sql: "DELETE s FROM stock s WHERE name = 'a'", writes: [stock] }
- {
    dialect: mysql,
    sql: "UPDATE stock s JOIN room r ON a = b SET s.free = ?",
    writes: [room, stock],
    overwrites: [room, stock],
  }
- {
    dialect: mysql,
    sql: "INSERT INTO stock VALUES (1, 9) ON DUPLICATE KEY UPDATE free = VALUES(free)",
    writes: [stock],
    overwrites: [stock],
  }
- {
    dialect: mysql,
    sql: "INSERT INTO stock VALUES (1, 9) AS new ON DUPLICATE KEY UPDATE free = new.free",
    writes: [stock],
    overwrites: [stock],
  }
- {
    dialect: mysql,
    sql: "INSERT INTO stock VALUES (1, 9) ON DUPLICATE KEY UPDATE free = free + VALUES(free)",
    writes: [stock],
  }
- { dialect: sqlite, sql: "INSERT OR REPLACE INTO [stock] VALUES ('a')", writes: [stock] }
- { dialect: sqlite, sql: "UPDATE OR FAIL stock SET free = :free", writes: [stock], overwrites: [stock] }
