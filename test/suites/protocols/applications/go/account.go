package main

import (
	"fmt"
	"log"
	"strconv"
	"strings"
)

const (
	openingBalance = 100
	// A larger balance would not be exact as a JSON number.
	maxBalance = 1<<53 - 1
)

type state string

const (
	unknown   state = ""
	prepared  state = "prepared"
	committed state = "committed"
	aborted   state = "aborted"
)

type branchKey struct {
	Transaction string
	Branch      string
}

type move struct {
	ID     int64
	Amount int64
}

// A record is one change of a branch's state. Only the record of a prepare has moves.
type record struct {
	Key   branchKey
	State state
	Moves []move `json:",omitempty"`
}

// An account is derived entirely from its journal, so one write stores a branch's state
// together with its effects. It never forgets a branch, and is not safe for concurrent use.
type account struct {
	journal  *journal
	balance  int64
	applied  []string
	states   map[branchKey]state
	promised map[branchKey][]move
}

func openAccount(directory string) (*account, error) {
	a := &account{
		balance:  openingBalance,
		states:   map[branchKey]state{},
		promised: map[branchKey][]move{},
	}
	journal, err := openJournal(directory, a.apply)
	if err != nil {
		return nil, err
	}
	a.journal = journal
	return a, nil
}

// store makes a record durable and applies it. After a failed write the record may or
// may not be on disk, so the program exits and lets the next start find out.
func (a *account) store(r record) {
	if err := a.journal.append(r); err != nil {
		log.Fatalf("cannot write the journal: %v", err)
	}
	a.apply(r)
}

func (a *account) apply(r record) {
	a.states[r.Key] = r.State
	switch r.State {
	case prepared:
		a.promised[r.Key] = r.Moves
	case committed:
		for _, m := range a.promised[r.Key] {
			a.balance += m.Amount
			a.applied = append(a.applied, strconv.FormatInt(m.ID, 10))
		}
		delete(a.promised, r.Key)
	case aborted:
		delete(a.promised, r.Key)
	}
}

// check returns an error unless the moves can commit however the prepared branches end.
func (a *account) check(moves []move) error {
	debits, credits := a.promisedTotals()
	available, room := a.balance-debits, maxBalance-a.balance-credits
	for _, m := range moves {
		if m.Amount < -available {
			return fmt.Errorf("cannot move %d: only %d is available", m.Amount, available)
		}
		if m.Amount > room {
			return fmt.Errorf("cannot move %d: there is only room for %d", m.Amount, room)
		}
		available -= max(-m.Amount, 0)
		room -= max(m.Amount, 0)
	}
	return nil
}

func (a *account) promisedTotals() (debits, credits int64) {
	for _, moves := range a.promised {
		for _, m := range moves {
			debits += max(-m.Amount, 0)
			credits += max(m.Amount, 0)
		}
	}
	return debits, credits
}

func (a *account) audit() map[string]any {
	debits, _ := a.promisedTotals()
	return map[string]any{"balance": a.balance, "reserved": debits, "applied": strings.Join(a.applied, ",")}
}
