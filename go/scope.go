package nemcon

import (
	"context"
	"sync"
)

// These values of the header Nemcon-Context name no request. The sidecar refuses a call with the second, and one
// that may write with the third.
const (
	noTransaction = "none"
	unproxied     = "unproxied"
	readOnly      = "readonly"
)

// A scope is what a context knows of its request.
type scope struct {
	context  string                  // The value of Nemcon-Context for its calls.
	part     *part                   // It is nil without a ticket.
	beside   *part                   // The part of the request that has called Outside, if there is one.
	cancel   context.CancelCauseFunc // It ends the context of the part's work.
	readOnly *readOnlyCall           // It is nil unless the request is such a call.
	origin   origin
	begun    sync.Map // Its keys are the *part of each call of Transact that has got this scope, and whose work runs.
}

type scopeKey struct{}

func withScope(ctx context.Context, current *scope) context.Context {
	return &scopedContext{ctx, current}
}

// withPart returns the context of a part's work, and what ends that context.
func withPart(ctx context.Context, joined *scope) (context.Context, func()) {
	ctx, joined.cancel = context.WithCancelCause(ctx)
	return withScope(ctx, joined), func() { joined.cancel(nil) }
}

// scopeOf returns nil for a context that stems neither from a request nor from Outside.
func scopeOf(ctx context.Context) *scope {
	current, _ := ctx.Value(scopeKey{}).(*scope)
	return current
}

func partOf(ctx context.Context) *part {
	if current := scopeOf(ctx); current != nil {
		return current.part
	}
	return nil
}

// holder returns the part of the scope's request, also from within Outside.
func (s *scope) holder() *part {
	if s.part != nil {
		return s.part
	}
	return s.beside
}

func (s *scope) limitsPlainStatements() bool { return s.part != nil || s.readOnly != nil }

// lendTo makes the scope refuse statements and calls while the work of own runs. It returns what ends that.
func (s *scope) lendTo(own *part) (end func()) {
	if s == nil {
		return func() {}
	}
	s.begun.Store(own, nil)
	return func() { s.begun.Delete(own) }
}

// checkIsNotLent also fails the transactions that the scope is lent to, whose work may ignore the error.
func (s *scope) checkIsNotLent() (err error) {
	if s == nil {
		return nil
	}
	for own := range s.begun.Range {
		err = own.(*part).fail(refusal("A statement or a call has the context that was given to nemcon.Transact, so it " +
			"would commit alone. Use the context that the function gets, or give other work its own call of nemcon.Outside."))
	}
	return err
}
