package nemcon

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"
)

// The pause between two questions for a decision doubles from the first of these to the second.
const (
	shortestPause = 2 * time.Millisecond
	longestPause  = 250 * time.Millisecond
)

var (
	errAborted         = errors.New("nemcon: the statement follows the response of a request whose transaction has aborted")
	errUnknownDecision = errors.New("nemcon: the database no longer knows the decision")
)

// An effect is work that follows the decision.
type effect struct {
	ctx         context.Context
	work        func(context.Context)
	needsCommit bool // Otherwise it needs an abort.
	isUndone    bool // Whether the local transaction around it has rolled back.
	// followsCancel says that the open local transaction had been cancelled, and so is not around this work.
	followsCancel bool
}

// A decision is asked for only if something waits for it.
type decision struct {
	once         sync.Once
	known        chan struct{} // It is closed once the two fields below are set.
	hasCommitted bool
	err          error // Why the decision can never be learned.
}

func (p *part) addEffect(added effect) {
	var isLate bool
	p.update(func() {
		if isLate = p.state != working; !isLate {
			added.followsCancel = p.local != nil && p.local.ctx.Err() != nil && added.ctx.Err() == nil
			p.effects = append(p.effects, added)
		}
	})
	if isLate {
		go p.runEffects([]effect{added})
	}
}

// startEffects runs before the response, so that a sidecar which is told to stop knows of the work.
func (p *part) startEffects() {
	// Transact runs the effects of its own part.
	if len(p.effects) == 0 || p.caller.joins == nil {
		return
	}
	done := announceWork()
	go func() {
		defer done()
		p.runEffects(p.effects)
	}()
}

func (p *part) runEffects(effects []effect) {
	<-p.askForDecision()
	if p.decision.err != nil && len(effects) > 0 {
		slog.Error("nemcon: work after a decision does not run, since that decision can't be learned", logKey, p.caller.transaction,
			"cause", p.decision.err)
		return
	}
	for _, each := range effects {
		if each.needsCommit == (p.decision.hasCommitted && !each.isUndone) {
			each.run()
		}
	}
}

// run survives a panic, as a handler under net/http does.
func (e effect) run() {
	defer func() {
		if cause := recover(); cause != nil {
			slog.ErrorContext(e.ctx, "nemcon: work after a decision has panicked", logKey, TransactionID(e.ctx), "cause", cause,
				"stack", string(debug.Stack()))
		}
	}()
	e.work(withScope(context.WithoutCancel(e.ctx), &scope{context: noTransaction}))
}

// awaitCommit holds back a statement that follows the response. It may run alone after a commit, and not after an abort.
func (p *part) awaitCommit(ctx context.Context) error {
	select {
	case <-p.askForDecision():
	case <-ctx.Done():
		return ctx.Err()
	}
	if p.decision.err == nil && !p.decision.hasCommitted {
		return errAborted
	}
	return p.decision.err
}

func (p *part) askForDecision() <-chan struct{} {
	p.decision.once.Do(func() {
		go func() {
			defer close(p.decision.known)
			p.waitUntil(func() bool { return p.state == closed })
			if p.mayBePrepared {
				p.decision.hasCommitted, p.decision.err = p.pollDecision()
			}
		}()
	})
	return p.decision.known
}

// pollDecision outlasts any outage, as the transaction does.
func (p *part) pollDecision() (bool, error) {
	hasLogged := false
	for pause := shortestPause; ; pause = min(2*pause, longestPause) {
		time.Sleep(pause)
		status, err := p.session.hasCommitted(context.Background())
		switch {
		case err == nil && status.Valid:
			return status.Bool, nil
		case err == errUnknownDecision, err != nil && p.db.isClosed.Load():
			return false, err
		case err != nil && !hasLogged:
			hasLogged = true
			slog.Warn("nemcon: a decision can't be learned yet", logKey, p.caller.transaction, "cause", err)
		}
	}
}
