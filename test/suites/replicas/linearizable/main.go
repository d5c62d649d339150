// Linearizable checks a history of test/suites/replicas/history.ts with porcupine.
//
// It reads the operations as a JSON array from standard input. It prints, as a JSON array, each object whose operations
// are not linearizable, with the first operation that no order can explain.
package main

import (
	"encoding/json"
	"log"
	"math"
	"os"
	"sort"

	"github.com/anishathalye/porcupine"
)

// An operation is a call with its answer. The models say what the kinds, answers and other fields mean.
type operation struct {
	Model    string `json:"model"`
	Object   string `json:"object"`
	Kind     string `json:"kind"`
	CallUs   int64  `json:"callUs"`
	ReturnUs int64  `json:"returnUs"`
	Answer   string `json:"answer"`
	Holder   string `json:"holder,omitempty"`
	Token    int64  `json:"token,omitempty"`
	KeepMs   int64  `json:"keepMs,omitempty"`
}

// The answer of a call that failed in a way that leaves its effect open.
const unanswered = "unanswered"

type object struct{ model, name string }

type violation struct {
	Model       string    `json:"model"`
	Object      string    `json:"object"`
	Unexplained operation `json:"unexplained"`
}

func main() {
	var history []operation
	decoder := json.NewDecoder(os.Stdin)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&history); err != nil {
		log.Fatal(err)
	}
	// A history is linearizable if that of each object is.
	objects := map[object][]operation{}
	for _, op := range history {
		key := object{op.Model, op.Object}
		objects[key] = append(objects[key], op)
	}
	violations := []violation{}
	for key, ops := range objects {
		model, calls := modelOf(key.model, ops), callsOf(ops)
		if !porcupine.CheckOperations(model, calls) {
			violations = append(violations, violation{key.model, key.name, firstUnexplained(model, calls)})
		}
	}
	sort.Slice(violations, func(i, j int) bool { return violations[i].Object < violations[j].Object })
	if err := json.NewEncoder(os.Stdout).Encode(violations); err != nil {
		log.Fatal(err)
	}
}

func modelOf(name string, ops []operation) porcupine.Model {
	switch name {
	case "transaction":
		return transactionModel
	case "key":
		return keyModel
	case "lock":
		return lockModel(ops)
	}
	panic("no model is called " + name)
}

// An operation without an answer may take effect at any later time, or never. So it returns after all others. The lock
// model keeps such operations in its state instead, and gets them at their call: see lockState.
func callsOf(ops []operation) []porcupine.Operation {
	calls := make([]porcupine.Operation, len(ops))
	for i, op := range ops {
		calls[i] = porcupine.Operation{Input: op, Call: op.CallUs, Return: op.ReturnUs}
		if op.Answer == unanswered && op.Model == "lock" {
			calls[i].Return = op.CallUs
		} else if op.Answer == unanswered {
			calls[i].Return = math.MaxInt64
		}
	}
	return calls
}

// Of the operations that the longest valid order leaves out, the one that returned first.
func firstUnexplained(model porcupine.Model, calls []porcupine.Operation) operation {
	_, info := porcupine.CheckOperationsVerbose(model, calls, 0)
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	explained := map[int]bool{}
	for _, i := range longest {
		explained[i] = true
	}
	first := -1
	for i, call := range calls {
		if !explained[i] && (first < 0 || call.Return < calls[first].Return) {
			first = i
		}
	}
	return calls[first].Input.(operation)
}
