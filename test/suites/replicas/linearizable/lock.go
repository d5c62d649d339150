// A lock that gives each holder the next fencing token, and that may lapse when its time is over.

package main

import "github.com/anishathalye/porcupine"

// Operations without an answer are counted here from their call on, and take effect when an answer can't be explained
// without them. That allows the same histories as leaving them open, where the search would try every subset of them.
type lockState struct {
	token int64
	// Empty: the lock was given back.
	holder string
	// The lock can't lapse before this time. It may be seen held again after a lapse, since the clock of a participant's
	// successor goes on from the last time that was stored.
	keptUntilUs int64
	// Acquisitions without an answer that have not taken effect.
	pending int64
	// The highest token that the other participant has seen, and the highest in a write there without an answer.
	fence, pendingFence int64
}

// The holder after an acquisition without an answer, until a read tells which one it was.
const somebody = "?"

// The share of a lock's time that its holder counts on, as in node/client/messaging/lock.ts.
const countedOnPercent = 99

func lockModel(ops []operation) porcupine.Model {
	unansweredCallUs := map[string]int64{}
	for _, op := range ops {
		if op.Kind == "acquire" && op.Answer == unanswered {
			unansweredCallUs[op.Holder] = op.CallUs
		}
	}
	return porcupine.Model{
		Init: func() any { return lockState{} },
		Step: func(state, input, _ any) (bool, any) {
			lock, op := state.(lockState), input.(operation)
			var ok bool
			switch op.Kind {
			case "acquire":
				ok = lock.acquire(op)
			case "release":
				ok = lock.release(op)
			case "read":
				callUs, isUnanswered := unansweredCallUs[op.Holder]
				ok = lock.read(op, isUnanswered && callUs <= op.ReturnUs)
			case "write-at-home":
				ok = lock.writeAtHome(op)
			case "write-elsewhere":
				ok = lock.writeElsewhere(op)
			default:
				panic("a lock has no operation " + op.Kind)
			}
			return ok, lock
		},
	}
}

func (lock *lockState) mayBeFree(op operation) bool {
	return lock.holder == "" || op.ReturnUs >= lock.keptUntilUs
}

// Lets acquisitions without an answer take effect until the lock has this token. Reports whether they can.
func (lock *lockState) advanceTo(token int64, op operation) bool {
	steps := token - lock.token
	if steps == 0 {
		return true
	}
	if steps < 0 || steps > lock.pending || !lock.mayBeFree(op) {
		return false
	}
	lock.token, lock.holder, lock.keptUntilUs, lock.pending = token, somebody, 0, lock.pending-steps
	return true
}

func (lock *lockState) acquire(op operation) bool {
	switch op.Answer {
	case unanswered:
		lock.pending++
		return true
	case "refused":
		return lock.holder != "" || lock.advanceTo(lock.token+1, op)
	}
	if !lock.advanceTo(op.Token-1, op) || !lock.mayBeFree(op) {
		return false
	}
	lock.token, lock.holder, lock.keptUntilUs = op.Token, op.Holder, op.CallUs+op.KeepMs*1000*countedOnPercent/100
	return true
}

func (lock *lockState) release(op operation) bool {
	isHolder := lock.token == op.Token
	switch op.Answer {
	case unanswered:
		if isHolder {
			lock.keptUntilUs = 0
		}
		return true
	case "refused":
		return !isHolder || lock.advanceTo(lock.token+1, op)
	}
	lock.holder = ""
	return isHolder
}

func (lock *lockState) read(op operation, mayBeSomebody bool) bool {
	if op.Holder == "" {
		return lock.mayBeFree(op)
	}
	if !lock.advanceTo(op.Token, op) {
		return false
	}
	if lock.holder == somebody && mayBeSomebody {
		lock.holder = op.Holder
	}
	return lock.holder == op.Holder
}

// The participant that keeps the lock accepts only the last token.
func (lock *lockState) writeAtHome(op operation) bool {
	switch op.Answer {
	case unanswered:
		return true
	case "refused":
		return op.Token < lock.token || lock.advanceTo(op.Token+1, op)
	}
	return op.Token == lock.token
}

// Another participant accepts every token until it has seen a higher one.
func (lock *lockState) writeElsewhere(op operation) bool {
	switch op.Answer {
	case unanswered:
		lock.pendingFence = higher(lock.pendingFence, op.Token)
		return true
	case "refused":
		isExplained := op.Token < higher(lock.fence, lock.pendingFence)
		lock.fence = higher(lock.fence, op.Token+1)
		return isExplained
	}
	isAccepted := op.Token >= lock.fence
	lock.fence = op.Token
	return isAccepted
}

func higher(a, b int64) int64 {
	if a > b {
		return a
	}
	return b
}
