package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/lib/pq"
	"gorm.io/gorm"
	"nemcon.invalid/nemcon"
)

type status int

type Sale struct{ ID string }

func (Sale) TableName() string { return "sale" }

type panickingValue struct{}

func (panickingValue) Value() (driver.Value, error) { panic("the value has a bug") }

type failingValue struct{}

func (failingValue) Value() (driver.Value, error) { return nil, errors.New("no value") }

const sell = "INSERT INTO sale VALUES ($1)"

// lateErrors gets the errors of statements that follow their response.
var lateErrors = make(chan error, 1)

func exec(ctx context.Context, to sender, text string, values ...any) error {
	_, err := to.ExecContext(ctx, text, values...)
	return err
}

func value(ctx context.Context, from sender, text string) string {
	answer := puppetAnswer{}
	if err := send(ctx, from, text, &answer); err != nil {
		return stateOf(err)
	}
	return *answer.Rows[0][0]
}

// after sells one item, and then sends a statement whose error it ignores.
func after(text string) func(context.Context) any {
	return func(ctx context.Context) any {
		check(exec(ctx, db, sell, "a"))
		exec(ctx, db, text)
		return "ok"
	}
}

func withTx(use func(context.Context, *sql.Tx) any) func(context.Context) any {
	return func(ctx context.Context) any {
		tx := must(db.BeginTx(ctx, nil))
		defer tx.Rollback()
		return use(ctx, tx)
	}
}

func gormWork(ctx context.Context, orm *gorm.DB) any {
	orm = orm.WithContext(ctx)
	check(orm.Create(&Sale{"a"}).Error)
	duplicate := orm.Create(&Sale{"a"}).Error
	check(orm.Transaction(func(tx *gorm.DB) error {
		tx.Transaction(func(nested *gorm.DB) error {
			nested.Create(&Sale{"x"})
			return nested.Create(&Sale{"a"}).Error
		})
		return tx.Create(&Sale{"b"}).Error
	}))
	var sales []Sale
	check(orm.Order("id").Find(&sales).Error)
	return fmt.Sprint(stateOf(duplicate), sales)
}

func removeSale(ctx context.Context, id string) any {
	var sale Sale
	check(orm.WithContext(ctx).First(&sale, "id = ?", id).Error)
	return orm.WithContext(ctx).Delete(&sale).Error
}

var traps = map[string]func(context.Context) any{
	"lock": withTx(func(ctx context.Context, tx *sql.Tx) any {
		return value(ctx, tx, "SELECT n * 0 FROM counter FOR UPDATE")
	}),
	"ignored-writes": withTx(func(ctx context.Context, tx *sql.Tx) any {
		exec(ctx, tx, sell, "a")
		nemcon.AfterCommit(ctx, func(ctx context.Context) { exec(ctx, db, sell, "b") })
		return tx.Commit()
	}),
	"sell":          after("SELECT 1"),
	"nothing":       func(context.Context) any { return "ok" },
	"gorm":          func(ctx context.Context) any { return gormWork(ctx, orm) },
	"gorm-prepared": func(ctx context.Context) any { return gormWork(ctx, preparing) },
	"migrate": func(ctx context.Context) any {
		type Note struct{ gorm.Model }
		migrating := orm.WithContext(nemcon.Outside(context.Background()))
		return errors.Join(migrating.AutoMigrate(&Note{}), migrating.AutoMigrate(&Note{}))
	},
	"remove-a": func(ctx context.Context) any { return removeSale(ctx, "a") },
	"remove-b": func(ctx context.Context) any { return removeSale(ctx, "b") },
	"sqlx": func(ctx context.Context) any {
		must(dbx.NamedExecContext(ctx, "INSERT INTO sale (id) VALUES (:id)", []Sale{{"a"}, {"b"}}))
		var sales []Sale
		check(dbx.SelectContext(ctx, &sales, "SELECT id FROM sale WHERE id = ANY($1) ORDER BY id", pq.Array([]string{"b"})))
		return sales
	},
	"array": func(ctx context.Context) any {
		var numbers []int64
		check(db.QueryRowContext(ctx, "SELECT ARRAY[1, 2]").Scan(pgtype.NewMap().SQLScanner(&numbers)))
		return numbers
	},
	"duplicate": func(ctx context.Context) any {
		check(errors.Join(exec(ctx, db, sell, "a"), exec(ctx, db, sell, "b")))
		if stateOf(exec(ctx, db, sell, "a")) == "23505" {
			return status(409)
		}
		return "ok"
	},
	"statement-from-startup": func(ctx context.Context) any {
		insert := must(db.Prepare(sell))
		defer insert.Close()
		must(insert.ExecContext(ctx, "a"))
		tx := must(db.BeginTx(ctx, nil))
		must(tx.Stmt(insert).Exec("b"))
		return tx.Commit()
	},
	"look-ups": func(ctx context.Context) any {
		for range 10 {
			value(ctx, db, "SELECT n FROM counter")
		}
		return "ok"
	},
	"prepared-rows": withTx(func(ctx context.Context, tx *sql.Tx) any {
		update := must(tx.PrepareContext(ctx, "UPDATE counter SET n = n + $1"))
		for range 20 {
			must(update.Exec(0))
		}
		return tx.Commit()
	}),
	"rollback-after-read-beside": withTx(func(ctx context.Context, tx *sql.Tx) any {
		must(tx.Exec("SAVEPOINT own"))
		value(ctx, db, "SELECT n FROM counter")
		must(tx.Exec(sell, "x"))
		must(tx.Exec("ROLLBACK TO own"))
		must(tx.Exec(sell, "a"))
		return tx.Commit()
	}),
	"open-rows": func(ctx context.Context) any {
		rows := must(db.QueryContext(ctx, "SELECT id::varchar(3), id::bytea, NULL::int FROM unnest('{a,b}'::text[]) id"))
		defer rows.Close()
		first := must(rows.ColumnTypes())[0]
		length, _ := first.Length()
		for rows.Next() {
			var id, bytes, null any
			check(rows.Scan(&id, &bytes, &null))
			check(exec(ctx, db, sell, string(bytes.([]byte))))
		}
		return fmt.Sprint(first.DatabaseTypeName(), length, rows.Err())
	},
	"two-results": func(ctx context.Context) any {
		rows := must(db.QueryContext(ctx, "SELECT 1; SELECT 2 UNION ALL SELECT 3"))
		defer rows.Close()
		var all []int
		for hasSet := true; hasSet; hasSet = rows.NextResultSet() {
			for rows.Next() {
				all = append(all, 0)
				check(rows.Scan(&all[len(all)-1]))
			}
		}
		return fmt.Sprint(all, rows.Err())
	},
	"goroutines": func(ctx context.Context) any {
		var group sync.WaitGroup
		for range 8 {
			for _, id := range []string{"a", "b"} {
				group.Go(func() { orm.WithContext(ctx).Create(&Sale{id}) })
			}
			group.Go(func() { check(exec(ctx, db, "SELECT count(*) FROM sale")) })
		}
		group.Wait()
		return value(ctx, db, "SELECT count(*) FROM sale")
	},
	"read-beside": withTx(func(ctx context.Context, tx *sql.Tx) any {
		must(tx.Exec(sell, "a"))
		return fmt.Sprint(value(ctx, db, "SELECT count(*) FROM counter"), tx.Commit())
	}),
	"commit-after-error": withTx(func(ctx context.Context, tx *sql.Tx) any {
		must(tx.Exec(sell, "x"))
		tx.Exec("SELECT 1 / 0")
		return fmt.Sprint(tx.Commit() != nil, exec(ctx, db, sell, "a"))
	}),
	"cancelled-transaction": func(ctx context.Context) any {
		own, cancel := context.WithCancel(ctx)
		defer cancel()
		check(exec(ctx, db, sell, "a"))
		must(must(db.BeginTx(own, nil)).Exec(sell, "x"))
		return "ok"
	},
	"timeout": func(ctx context.Context) any {
		own, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		defer cancel()
		err := exec(own, db, "INSERT INTO sale SELECT 'x' FROM pg_sleep(0.4)")
		return fmt.Sprint(err != nil, exec(ctx, db, sell, "a"))
	},
	"statement-timeout": withTx(func(ctx context.Context, tx *sql.Tx) any {
		must(tx.Exec("SET LOCAL statement_timeout = 50"))
		slept := value(ctx, tx, "SELECT pg_sleep(600)")
		return fmt.Sprint(slept, tx.Rollback(), exec(ctx, db, sell, "a"))
	}),
	"tenant": withTx(func(ctx context.Context, tx *sql.Tx) any {
		must(tx.Exec("SELECT set_config($1, $2, true)", "app.tenant", "a"))
		must(tx.Exec("INSERT INTO sale VALUES (current_setting('app.tenant'))"))
		check(tx.Commit())
		return "[" + value(ctx, db, "SELECT coalesce(current_setting('app.tenant', true), '')") + "]"
	}),
	"session": func(ctx context.Context) any {
		conn := must(db.Conn(ctx))
		defer conn.Close()
		check(errors.Join(conn.PingContext(ctx), exec(ctx, conn, "SET app.name = 'a'")))
		return errors.Join(exec(ctx, conn, "INSERT INTO sale VALUES (current_setting('app.name'))"), exec(ctx, conn, "RESET app.name"))
	},
	"cursors": func(ctx context.Context) any {
		for _, id := range []string{"a", "b"} {
			tx := must(db.BeginTx(ctx, nil))
			must(tx.Exec("DECLARE c CURSOR FOR SELECT 1"))
			must(tx.Exec(sell, id))
			check(tx.Commit())
		}
		return "ok"
	},
	"second-read": func(ctx context.Context) any {
		check(exec(ctx, db, sell, "a"))
		return value(ctx, second, "SELECT count(*) FROM counter")
	},
	"count": func(ctx context.Context) any {
		check(exec(ctx, db, "UPDATE counter SET n = n + 1"))
		return exec(ctx, db, "SELECT pg_sleep(0.02)")
	},

	"no-context":       func(ctx context.Context) any { exec(ctx, db, sell, "a"); db.Exec(sell, "b"); return "ok" },
	"no-context-read":  func(ctx context.Context) any { exec(ctx, db, sell, "a"); db.Query("TABLE sale"); return "ok" },
	"no-context-begin": func(ctx context.Context) any { exec(ctx, db, sell, "a"); db.Begin(); return "ok" },
	"no-context-gorm":  func(context.Context) any { return orm.Create(&Sale{"a"}).Error },
	"left-open":        func(ctx context.Context) any { return exec(ctx, must(db.BeginTx(ctx, nil)), sell, "a") },
	"second-write":     func(ctx context.Context) any { exec(ctx, second, sell, "a"); return "ok" },
	"second-transaction": func(ctx context.Context) any {
		tx := must(second.BeginTx(ctx, nil))
		tx.Exec(sell, "a")
		return tx.Commit()
	},
	"stale-replica": func(ctx context.Context) any {
		check(exec(ctx, db, sell, "a"))
		return value(ctx, second, "SELECT count(*) FROM sale")
	},
	"function-beside": withTx(func(ctx context.Context, _ *sql.Tx) any { return value(ctx, db, "SELECT sell('a')") }),
	"read-beside-tenant": withTx(func(ctx context.Context, tx *sql.Tx) any {
		must(tx.Exec("SET LOCAL app.tenant = 'a'"))
		return value(ctx, db, "SELECT count(*) FROM counter")
	}),
	"copy": withTx(func(_ context.Context, tx *sql.Tx) any {
		copying := must(tx.Prepare("COPY sale (id) FROM STDIN"))
		copying.Exec("a")
		copying.Exec()
		return errors.Join(copying.Close(), tx.Commit())
	}),
	"long-timeout": func(ctx context.Context) any {
		own, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		return after("SELECT pg_sleep(600)")(own)
	},
	"panicking-value": func(ctx context.Context) any {
		check(exec(ctx, db, sell, "a"))
		return db.QueryRowContext(ctx, "SELECT $1::text", panickingValue{}).Err()
	},
	"serializable": func(ctx context.Context) any {
		return orm.WithContext(ctx).Transaction(func(tx *gorm.DB) error { return tx.Create(&Sale{"a"}).Error },
			&sql.TxOptions{Isolation: sql.LevelSerializable})
	},
	"lock-table": after("LOCK TABLE counter"),
	"timeout-in-transaction": withTx(func(ctx context.Context, tx *sql.Tx) any {
		own, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		defer cancel()
		exec(own, tx, "INSERT INTO sale SELECT 'x' FROM pg_sleep(0.4)")
		return fmt.Sprint(own.Err(), tx.Commit() != nil)
	}),
	"abandoned": func(ctx context.Context) any {
		check(exec(ctx, db, sell, "a"))
		<-ctx.Done()
		return "ok"
	},
	"text-commit":   after("COMMIT"),
	"computed-name": after("SELECT set_config('app.' || 'a', 'b', true)"),
	"temporary":     after("CREATE TEMPORARY TABLE scratch (n int) ON COMMIT DROP"),
	"lost":          after("SELECT pg_terminate_backend(pg_backend_pid())"),
	"conflict":      after("DO $$ BEGIN RAISE SQLSTATE '40001'; END $$"),
	"503":           func(ctx context.Context) any { exec(ctx, db, sell, "a"); return status(503) },
	"error":         func(ctx context.Context) any { exec(ctx, db, sell, "a"); return errors.New("sold out") },
	"rollback-only": func(ctx context.Context) any { exec(ctx, db, sell, "a"); nemcon.SetRollbackOnly(ctx); return "ok" },
	"outside":       func(ctx context.Context) any { return exec(nemcon.Outside(ctx), db, sell, "a") },

	"effects": func(ctx context.Context) any {
		nemcon.AfterCommit(ctx, func(context.Context) { panic("the work has a bug") })
		nemcon.AfterCommit(ctx, func(ctx context.Context) { exec(ctx, db, sell, "committed") })
		nemcon.OnAbort(ctx, func(ctx context.Context) { exec(ctx, db, sell, "aborted") })
		return "ok"
	},
	"effect-after-cancel": func(ctx context.Context) any {
		own, cancel := context.WithCancel(ctx)
		must(db.BeginTx(own, nil))
		cancel()
		nemcon.AfterCommit(ctx, func(ctx context.Context) { exec(ctx, db, sell, "committed") })
		return exec(ctx, db, "UPDATE counter SET n = n")
	},
	"failing-value": withTx(func(ctx context.Context, tx *sql.Tx) any {
		value(ctx, tx, "SELECT count(*) FROM counter")
		failed := exec(ctx, tx, "UPDATE counter SET n = $1", failingValue{})
		return fmt.Sprint(failed != nil, " ", value(ctx, tx, "SELECT current_setting('lock_timeout') = '1ms'"))
	}),
	"caught-panics": func(ctx context.Context) any {
		for range 3 {
			func() {
				defer func() { recover() }()
				exec(ctx, db, sell, panickingValue{})
			}()
		}
		return exec(ctx, db, sell, "a")
	},
	"late": func(ctx context.Context) any {
		context.AfterFunc(ctx, func() { lateErrors <- exec(context.WithoutCancel(ctx), db, sell, "late") })
		return "ok"
	},
	"late-error": func(context.Context) any { return <-lateErrors },
}
