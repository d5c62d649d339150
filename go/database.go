package nemcon

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// secondConnectionTimeout ends the wait of a request that holds a connection of the pool, and needs another.
const secondConnectionTimeout = 3 * time.Second

// versionSQL works on all servers.
const versionSQL = "SELECT VERSION()"

// databases maps each result of Enlist to its *database.
var databases sync.Map

// A database is the connector behind the result of Enlist. Its connections are only handles, which borrow a real
// connection from the pool or share that of a part. So a part never needs a second connection to go on, and requests
// that wait for its locks can't keep it from ending.
type database struct {
	pool     *sql.DB
	enlisted *sql.DB
	// participant is empty if it is not known.
	participant string
	hasGuard    bool
	// acceptsOneSnapshot says that no read depends on an inserted row as its lock.
	acceptsOneSnapshot bool
	// stalePlans counts the prepared statements that a change of the schema has made stale.
	stalePlans atomic.Int32
	isClosed   atomic.Bool
	// dialect is nil until a request with a ticket has used the database.
	dialect atomic.Pointer[dialect]
}

func databaseOf(enlisted *sql.DB) *database {
	found, isEnlisted := databases.Load(enlisted)
	if !isEnlisted {
		panic("nemcon: this database would commit alone: pass the result of nemcon.Enlist")
	}
	return found.(*database)
}

func (db *database) Connect(context.Context) (driver.Conn, error) {
	db.moveLimitToPool()
	return &connection{db: db}, nil
}

func (db *database) Driver() driver.Driver { return db.pool.Driver() }

func (db *database) Close() error {
	db.isClosed.Store(true)
	databases.Delete(db.enlisted)
	return db.pool.Close()
}

// dialectOn takes a connection that is outside of a transaction.
func (db *database) dialectOn(ctx context.Context, real *sql.Conn) (*dialect, error) {
	if known := db.dialect.Load(); known != nil {
		return known, nil
	}
	found, err := askForDialect(ctx, real)
	if err == nil {
		db.dialect.Store(found)
	}
	return found, err
}

// moveLimitToPool follows a call of SetMaxOpenConns on the enlisted database, which is all that GORM hands out. As a
// limit of handles it would bound no real connections, and the waiters for a lock could take all handles.
func (db *database) moveLimitToPool() {
	if limit := db.enlisted.Stats().MaxOpenConnections; limit > 0 {
		db.pool.SetMaxOpenConns(limit)
		db.enlisted.SetMaxOpenConns(0)
	}
}

// borrow takes a connection from the pool, and runs its first statement. After a restart of the server every idle
// connection is dead, so it takes another for as long as the driver says that nothing was sent. It returns the
// connection also if the statement has failed otherwise.
func (db *database) borrow(ctx context.Context, first func(*sql.Conn) error) (*sql.Conn, error) {
	for spare := db.pool.Stats().Idle + 1; ; spare-- {
		borrowed, err := db.awaitConnection(ctx)
		if err != nil {
			return nil, err
		}
		if err = first(borrowed); !errors.Is(err, driver.ErrBadConn) || spare == 0 {
			return borrowed, err
		}
		discard(borrowed)
	}
}

// awaitConnection does not wait for long in a request that holds a connection, since the others may do the same.
func (db *database) awaitConnection(ctx context.Context) (*sql.Conn, error) {
	current := scopeOf(ctx)
	if current == nil || current.holder() == nil || !current.holder().holdsConnectionOf(db) {
		return db.pool.Conn(ctx)
	}
	bounded, cancel := context.WithTimeout(ctx, secondConnectionTimeout)
	defer cancel()
	borrowed, err := db.pool.Conn(bounded)
	if err != nil && bounded.Err() != nil && ctx.Err() == nil {
		return nil, current.holder().fail(&Failure{Reason: "OVERLOADED", Detail: "The pool has no second connection " +
			"for a statement in nemcon.Outside. Enlarge the pool, or move the statement into nemcon.AfterCommit."})
	}
	return borrowed, err
}

// discard closes a connection, which the pool would otherwise use again.
func discard(borrowed *sql.Conn) {
	_ = borrowed.Raw(func(any) error { return driver.ErrBadConn })
}

func refuseUnknownContext(ctx context.Context, statement string) error {
	failure := refusal("A statement has neither a request's context nor that of nemcon.Outside, so it would run outside " +
		"of any transaction. Pass the context, as by ExecContext, BeginTx or GORM's WithContext. A request has such a " +
		"context only behind nemcon.Middleware.")
	slog.ErrorContext(ctx, "nemcon: "+failure.Detail, "statement", statement)
	return failOpenParts(failure)
}

// failOpenParts is for work without a context. It may belong to any open part, whose handler may ignore the error, and
// commit the rest of its work.
func failOpenParts(failure *Failure) error {
	openParts.Range(func(open, _ any) bool {
		open.(*part).fail(failure)
		return true
	})
	return failure
}
