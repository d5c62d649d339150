package nemcon

import (
	"context"
	"errors"
	"sync"
	"time"
)

// idleTimeout ends the wait for a local transaction that does nothing. Its own goroutine may be the one that waits.
const idleTimeout = 2 * time.Second

// openParts has each *part of this process as a key, until that part has ended.
var openParts sync.Map

// errPartEnded says that a statement follows its request's response.
var errPartEnded = errors.New("nemcon: the request of this transaction has answered")

// A part is the work of one request with a ticket, in one database transaction. The request's goroutines take turns on
// its session. Its first failure ends all of it, whatever the handler answers.
type part struct {
	db      *database
	request context.Context
	ctx     context.Context // It ends a moment after the request's context, or when the part is closed.
	cancel  context.CancelFunc
	caller  *run    // It has the calls to named services.
	session session // Only the goroutine that has the turn may use it.
	// mayBePrepared is also true if the answer to the prepare was lost.
	mayBePrepared bool
	beforePrepare func() // It may be nil.

	closeOnce sync.Once
	decision  decision

	mutex   sync.Mutex    // It guards all that follows.
	changed chan struct{} // It is closed and replaced when a waiter may be able to go on.
	state   partState
	isBusy  bool // Whether a goroutine has the turn.
	local   *localTransaction
	ending  outcome

	hasRead                 bool     // Whether the request has read a table without a lock.
	written                 []string // The tables that its statements have named as their targets.
	calls                   int
	hasRolledBackAroundCall bool
	effects                 []effect
}

type partState int

const (
	working partState = iota
	ending            // It takes no more statements.
	closed            // It has given its connection back.
)

// An outcome says why a part is not prepared, unless the handler's status says so.
type outcome struct {
	failure        *Failure
	isRollbackOnly bool
}

func join(ctx context.Context, db *database, ticket string, caller *run) (*part, *Failure) {
	session, failure := openSession(ctx, db, ticket)
	if failure != nil {
		return nil, failure
	}
	return newPart(ctx, db, session, caller), nil
}

func newPart(ctx context.Context, db *database, session session, caller *run) *part {
	p := &part{db: db, request: ctx, caller: caller, session: session, changed: make(chan struct{})}
	p.ctx, p.cancel = context.WithCancel(ctx)
	p.decision.known = make(chan struct{})
	openParts.Store(p, nil)
	return p
}

// takeTurn waits until no statement runs, and until mayGo accepts the local transaction, if one is open.
func (p *part) takeTurn(ctx context.Context, mayGo func(open *localTransaction) bool, whenIdle string) error {
	for {
		changed, isIdle, err := p.tryTurn(mayGo)
		if changed == nil {
			return err
		}
		var idle <-chan time.Time
		if isIdle {
			idle = time.After(idleTimeout)
		}
		select {
		case <-changed:
		case <-idle:
			return p.fail(refusal(whenIdle))
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// tryTurn returns a channel to wait for, unless it has taken the turn or has an error.
func (p *part) tryTurn(mayGo func(*localTransaction) bool) (changed <-chan struct{}, isIdle bool, err error) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	switch {
	case p.state != working:
		return nil, false, errPartEnded
	case p.ending.failure != nil:
		return nil, false, p.ending.failure
	case p.isBusy || (p.local != nil && !mayGo(p.local)):
		return p.changed, !p.isBusy, nil
	}
	p.isBusy = true
	return nil, false, nil
}

func (p *part) endTurn() { p.update(func() { p.isBusy = false }) }

// update changes the part under its mutex, and wakes all waiters.
func (p *part) update(change func()) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	change()
	close(p.changed)
	p.changed = make(chan struct{})
}

// fail keeps the first failure, and returns the given one. A part that is ending has its outcome already.
func (p *part) fail(failure *Failure) error {
	p.update(func() {
		if p.ending.failure == nil && p.state == working {
			p.ending.failure = failure
		}
	})
	return failure
}

// check fails the part for the error of one of the session's own statements.
func (p *part) check(err error) error {
	if err == nil {
		return nil
	}
	return p.fail(p.session.failureOf(p.ctx, err))
}

// setRollbackOnly returns false if it is too late.
func (p *part) setRollbackOnly() (isInTime bool) {
	p.update(func() {
		isInTime = p.state == working
		p.ending.isRollbackOnly = p.ending.isRollbackOnly || isInTime
	})
	return isInTime
}

func (p *part) noteCall() { p.update(func() { p.calls++ }) }

func (p *part) outcome() outcome {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.ending
}

func (p *part) isWorking() bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.state == working
}

func (p *part) holdsConnectionOf(db *database) bool { return p.db == db && p.isWorking() }

// finish prepares the part, unless it has failed or the handler has asked for a rollback.
func (p *part) finish(reportsSuccess bool) {
	if p.outcome().isRollbackOnly {
		return
	}
	err := p.takeTurn(p.ctx, never, "A local transaction was left open. Commit it or roll it back before the response.")
	if p.check(err) != nil {
		return
	}
	defer p.endTurn()
	var mayPrepare bool
	p.update(func() {
		p.state = ending
		if p.ending == (outcome{}) && reportsSuccess && p.hasRolledBackAroundCall {
			p.ending.failure = refusal("A local rollback can't undo a call to a service. " +
				"Call nemcon.SetRollbackOnly, or answer with a status of 400 or more.")
		}
		mayPrepare = p.ending == outcome{}
	})
	if !mayPrepare {
		return
	}
	// lib/pq sends a statement even if its context has ended.
	if err = p.request.Err(); err == nil {
		p.mayBePrepared = true
		if p.beforePrepare != nil {
			p.beforePrepare()
		}
		err = p.session.prepare(p.request)
	}
	if err != nil {
		p.update(func() { p.ending.failure = p.session.failureOf(p.request, err) })
	}
}

// close rolls back whatever is not prepared, and starts the work that follows the decision.
func (p *part) close() {
	p.closeOnce.Do(func() {
		p.stopStatements()
		p.session.close(p.ctx)
		openParts.Delete(p)
		p.update(func() { p.state = closed })
		p.startEffects()
	})
}

// stopStatements cancels a statement that a goroutine still runs, and waits for its end.
func (p *part) stopStatements() {
	p.update(func() { p.state = ending })
	p.cancel()
	p.waitUntil(func() bool { return !p.isBusy })
}

func (p *part) waitUntil(holds func() bool) {
	for {
		p.mutex.Lock()
		isDone, changed := holds(), p.changed
		p.mutex.Unlock()
		if isDone {
			return
		}
		<-changed
	}
}

func never(*localTransaction) bool { return false }
