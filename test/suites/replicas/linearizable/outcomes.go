// Transaction ids and idempotency keys are write-once registers: once anybody was told an outcome, nobody later is told
// another one, or that there is none yet.

package main

import "github.com/anishathalye/porcupine"

const (
	open      = "open"
	committed = "committed"
	aborted   = "aborted"
)

func register(step func(value string, op operation) (bool, string)) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return open },
		Step: func(state, input, _ any) (bool, any) { return step(state.(string), input.(operation)) },
	}
}

// A transaction may abort at any time, and commits only through an operation of the kind "commit".
var transactionModel = register(func(value string, op operation) (bool, string) {
	switch {
	case value != open:
		return op.Answer == value || op.Answer == unanswered, value
	case op.Answer == committed || op.Answer == unanswered:
		return op.Kind == "commit", committed
	default:
		return op.Answer == open || op.Answer == aborted, op.Answer
	}
})

// A key's value is the id of the transaction that has committed with it, and an abort leaves it open. Nobody knows the id
// that a submit without an answer has written until somebody is told.
var keyModel = register(func(value string, op operation) (bool, string) {
	switch {
	case op.Answer == unanswered && value == open:
		return true, unanswered
	case op.Answer == unanswered:
		return true, value
	case op.Answer == open:
		return value == open, value
	default:
		return value == op.Answer || value == unanswered || (value == open && op.Kind == "submit"), op.Answer
	}
})
