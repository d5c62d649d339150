// Package nemcon lets a Go service begin and join nemcon's transactions, on PostgreSQL or MySQL.
//
// It works below database/sql, so plain SQL, sqlx and GORM join alike. [Enlist] wraps a pool, and [Middleware] runs
// each request that has a ticket in one database transaction, which commits or aborts with those of other services:
//
//	db := nemcon.Enlist(pool)
//	http.ListenAndServe(address, nemcon.Middleware(db)(mux))
//
// [Transact] begins a transaction, which the services that it calls then join.
//
// A statement finds its request by its context. So each one needs the request's context, or that of [Outside].
package nemcon

import (
	"context"
	"database/sql"
	"log/slog"
	"os"
)

// Version is the version of this module.
const Version = "0.28.0"

// An Option is a setting for [Enlist].
type Option func(*database)

// WithParticipant names the participant of the database, which [Transact] needs. The default is NEMCON_PARTICIPANT.
func WithParticipant(name string) Option {
	return func(db *database) { db.participant = name }
}

// WithoutGuard turns off the guard against lost updates. The guard reports a conflict if a request has read without a
// lock, and then overwrites a row that an undecided transaction holds.
func WithoutGuard() Option {
	return func(db *database) { db.hasGuard = false }
}

// WithOneSnapshot lets a request above read committed read its one snapshot after an INSERT. By default such a read in a
// later local transaction is refused, since the inserted row may serve as a lock.
func WithOneSnapshot() Option {
	return func(db *database) { db.acceptsOneSnapshot = true }
}

// Enlist returns a database that sends its statements over the connections of pool, whose driver is pgx's stdlib,
// lib/pq or go-sql-driver/mysql. A statement or a transaction with the context of a request that has a ticket joins
// that ticket's transaction. With the context of any other request, or of [Outside], it runs as it would on pool.
//
// Any other context is refused, as in db.Exec and db.Begin. Such a statement may belong to any open request with a
// ticket, so all of these abort too.
//
// Set the limits of the connections on pool. It stays usable for migrations, jobs and libraries that pass no context,
// and its statements never join. Closing the result closes pool.
func Enlist(pool *sql.DB, options ...Option) *sql.DB {
	if _, isEnlisted := databases.Load(pool); isEnlisted {
		panic("nemcon: this database is enlisted already")
	}
	db := &database{pool: pool, participant: os.Getenv("NEMCON_PARTICIPANT"), hasGuard: true}
	for _, apply := range options {
		apply(db)
	}
	db.enlisted = sql.OpenDB(db)
	databases.Store(db.enlisted, db)
	return db.enlisted
}

// Join runs work in the transaction of a ticket that has come by another way than HTTP, and prepares it unless work
// fails. Without a ticket it only runs work, as in a request without one. It panics unless db is from [Enlist].
//
// If the transaction has failed for a cause of its own, such as a conflict, the error is a [*Failure]. Otherwise it is
// that of work. Report any error to the caller, who has to abort.
func Join(ctx context.Context, db *sql.DB, ticket string, work func(ctx context.Context) error) error {
	target := databaseOf(db)
	if ticket == "" {
		if scopeOf(ctx) == nil {
			ctx = Outside(ctx)
		}
		return work(ctx)
	}
	joined, failure := join(ctx, target, ticket, joiningRun(ticket, ""))
	if failure != nil {
		return failure
	}
	ctx, end := withPart(ctx, &scope{context: unproxied, part: joined})
	defer end()
	defer joined.close()
	err := work(ctx)
	if err == nil {
		joined.finish(true)
	}
	joined.close()
	ending, ofCalls := joined.caller.leave(joined, typeOf(err), nil)
	switch outcome := joined.outcome(); {
	case outcome.failure != nil:
		return outcome.failure
	case ofCalls != nil && !ending.IsOwn:
		return ofCalls
	case err == nil && outcome.isRollbackOnly:
		return &Failure{Reason: "NOT_ACTIVE", Detail: "The work has called SetRollbackOnly."}
	}
	return err
}

// Outside marks work that belongs to no transaction, such as a background job or an audit log. Its statements commit by
// themselves, and its calls pass without a ticket.
//
// Within a request with a ticket, its statements take a second connection. They don't see the request's writes, and
// must not need a row that the request has locked.
func Outside(ctx context.Context) context.Context {
	outside := &scope{context: noTransaction}
	if around := scopeOf(ctx); around != nil {
		outside.beside, outside.origin = around.holder(), around.origin
	}
	return withScope(ctx, outside)
}

// SetRollbackOnly aborts the transaction of the request that ctx stems from, with the work of all services that it has
// called. The client still gets the handler's response, such as a redirect. Without a ticket it does nothing.
func SetRollbackOnly(ctx context.Context) {
	if current := scopeOf(ctx); current != nil && current.holder() != nil && !current.holder().setRollbackOnly() {
		slog.ErrorContext(ctx, "nemcon: SetRollbackOnly has no effect, since its request has answered", logKey, TransactionID(ctx))
	}
}

// AfterCommit runs work once the transaction of ctx has committed, which is after the response. The work is dropped if
// the local transaction that is open now rolls back. Without a ticket it runs at once.
//
// The work gets a context from [Outside] that is never cancelled. It is lost if the process ends before the decision.
func AfterCommit(ctx context.Context, work func(ctx context.Context)) {
	if joined := partOf(ctx); joined != nil {
		joined.addEffect(effect{ctx: ctx, work: work, needsCommit: true})
		return
	}
	// A call that lacks its ticket must not write here either, since its transaction may still abort.
	if current := scopeOf(ctx); current == nil || current.readOnly == nil {
		ctx = Outside(ctx)
	}
	work(context.WithoutCancel(ctx))
}

// OnAbort runs work after the decision, if the transaction of ctx has aborted, or if the local transaction that is open
// now has rolled back. Each run of a request that is repeated counts. Without a ticket the work never runs.
func OnAbort(ctx context.Context, work func(ctx context.Context)) {
	if joined := partOf(ctx); joined != nil {
		joined.addEffect(effect{ctx: ctx, work: work})
	}
}
