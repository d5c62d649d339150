package nemcon

import (
	"context"
	"database/sql"
	"errors"
	"slices"

	"nemcon.invalid/nemcon/internal/sqltext"
)

var errCommitRolledBack = errors.New("nemcon: the commit has rolled back, since the transaction is aborted by an error")

// A localTransaction is a transaction of the application, which is a savepoint in its part. A part has one at a time.
// The goroutine that has the turn changes these fields, and holds the part's mutex for those that waiters read.
type localTransaction struct {
	part  *part
	start savepoint
	ctx   context.Context // When it ends, database/sql rolls back, in another goroutine and a little later.
	// marks has the start, and then the application's own savepoints.
	marks   []mark
	written []string
	// dependents names the queries of other connections that have seen its writes, or may have written within it.
	dependents []string
	isAborted  bool  // Whether the server refuses its statements until a rollback.
	cancelled  error // The error of a statement whose context has ended, after which it can only roll back.
}

// A mark says how far the request had come at a savepoint, and so what a rollback to that savepoint concerns.
type mark struct {
	name                       string
	calls, effects, dependents int
}

func (p *part) begin(ctx context.Context, options sql.TxOptions) (*localTransaction, error) {
	if err := p.takeTurn(ctx, never, secondConnection); err != nil {
		return nil, err
	}
	defer p.endTurn()
	if failure := p.session.admitIsolation(options.Isolation); failure != nil {
		return nil, p.fail(failure)
	}
	local := &localTransaction{part: p, ctx: ctx, start: savepoint{name: "nemcon_transaction"}}
	local.start.isReadOnly = options.ReadOnly
	if err := p.check(p.session.set(p.ctx, &local.start)); err != nil {
		return nil, err
	}
	p.update(func() {
		local.addMark("")
		p.local = local
	})
	return local, nil
}

// run needs the turn.
func (l *localTransaction) run(ctx context.Context, given statement, facts sqltext.Facts,
	settings []string) (*answer, error) {
	if l.cancelled != nil {
		return nil, l.cancelled
	}
	result, err := l.part.send(ctx, &l.start, given, facts, settings)
	if err != nil {
		l.part.update(func() {
			l.isAborted = l.isAborted || (sqlState(err) != "" && !l.part.session.undoesFailedStatements())
			if err == ctx.Err() {
				l.cancelled = err
			}
		})
		return nil, err
	}
	for _, each := range facts.Savepoints {
		if err := l.follow(each); err != nil {
			return nil, err
		}
	}
	return result, nil
}

// Commit rolls back in an aborted transaction, as PostgreSQL's COMMIT does.
func (l *localTransaction) Commit() error {
	p := l.part
	if err := l.takeTurn(); err != nil {
		return err
	}
	defer l.end()
	switch {
	case l.cancelled != nil:
		return errors.Join(l.cancelled, l.rollBack())
	case l.isAborted:
		return errors.Join(errCommitRolledBack, l.rollBack())
	}
	return p.check(p.session.release(p.ctx, &l.start))
}

// Rollback has nothing to do in a part that has failed or ended, since that rolls back as a whole.
func (l *localTransaction) Rollback() error {
	if l.takeTurn() != nil {
		return nil
	}
	defer l.end()
	return l.rollBack()
}

func (l *localTransaction) takeTurn() error {
	return l.part.takeTurn(context.Background(), func(*localTransaction) bool { return true }, "")
}

func (l *localTransaction) end() {
	l.part.update(func() { l.part.local = nil })
	l.part.endTurn()
}

func (l *localTransaction) rollBack() error {
	if err := l.undoSince(l.marks[0]); err != nil {
		return err
	}
	return l.part.check(l.part.session.rollBack(l.part.ctx, &l.start))
}

// follow keeps the marks in step with a statement about a savepoint that the server has accepted.
func (l *localTransaction) follow(statement sqltext.Savepoint) error {
	if statement.Action == sqltext.Set {
		l.part.update(func() { l.addMark(statement.Name) })
		return nil
	}
	for index, found := range slices.Backward(l.marks) {
		if found.name != statement.Name {
			continue
		}
		if statement.Action == sqltext.Release {
			l.marks = l.marks[:index]
			return nil
		}
		l.marks = l.marks[:index+1]
		return l.undoSince(found)
	}
	return l.part.fail(refusal("The savepoint " + statement.Name + " was not set in this local transaction."))
}

// addMark needs the mutex.
func (l *localTransaction) addMark(name string) {
	l.marks = append(l.marks, mark{name, l.part.calls, len(l.part.effects), len(l.dependents)})
}

// undoSince draws the consequences of a rollback for all that is not in the database.
func (l *localTransaction) undoSince(since mark) error {
	p := l.part
	p.update(func() {
		l.isAborted = false
		p.hasRolledBackAroundCall = p.hasRolledBackAroundCall || p.calls > since.calls
		for index := since.effects; index < len(p.effects); index++ {
			p.effects[index].isUndone = !p.effects[index].followsCancel
		}
	})
	if len(l.dependents) > since.dependents {
		return p.fail(refusal("A local transaction rolls back after a second connection has " +
			l.dependents[since.dependents] + " within it. Run that query on the transaction, or before it."))
	}
	return nil
}

// letsQueriesPass needs the mutex. A query of another connection would fail in an aborted transaction, and must not run
// with this one's settings.
func (l *localTransaction) letsQueriesPass() bool {
	return !l.isAborted && l.cancelled == nil && len(l.start.outerSettings) == 0
}

// notePassingQuery needs the mutex.
func (l *localTransaction) notePassingQuery(facts sqltext.Facts) {
	if table := firstCommon(facts.Reads, l.written); table != "" {
		l.dependents = append(l.dependents, "read "+table)
	} else if len(facts.Calls) > 0 {
		l.dependents = append(l.dependents, "called "+facts.Calls[0])
	}
}
