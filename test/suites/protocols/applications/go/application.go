package main

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"

	pb "example.com/seats/nemconv1"
)

// An application answers the participant's four requests.
type application struct {
	pb.UnimplementedApplicationServer

	// All branches share one balance, so requests are handled one at a time.
	mutex   sync.Mutex
	account *account
}

var outcomes = map[state]pb.BranchOutcome{
	committed: pb.BranchOutcome_BRANCH_OUTCOME_COMMITTED,
	aborted:   pb.BranchOutcome_BRANCH_OUTCOME_ABORTED,
}

// PrepareBranch votes on a branch, and reserves its debits before a yes.
func (a *application) PrepareBranch(_ context.Context, request *pb.PrepareBranchRequest) (*pb.PrepareBranchResponse, error) {
	a.mutex.Lock()
	defer a.mutex.Unlock()

	key := branchKey{request.Transaction, request.Branch}
	switch a.account.states[key] {
	case prepared:
		return &pb.PrepareBranchResponse{Vote: pb.BranchVote_BRANCH_VOTE_YES}, nil
	case committed, aborted:
		return voteNo("the branch has ended"), nil
	}

	if len(request.Operations) == 1 && request.Operations[0].Call == "audit" {
		result, err := json.Marshal(a.account.audit())
		if err != nil {
			return nil, err
		}
		return &pb.PrepareBranchResponse{
			Vote:    pb.BranchVote_BRANCH_VOTE_READ_ONLY,
			Results: []string{string(result)},
		}, nil
	}

	moves, err := parseMoves(request.Operations)
	if err == nil {
		err = a.account.check(moves)
	}
	if err != nil {
		a.account.store(record{Key: key, State: aborted})
		return voteNo(err.Error()), nil
	}
	a.account.store(record{Key: key, State: prepared, Moves: moves})
	return &pb.PrepareBranchResponse{Vote: pb.BranchVote_BRANCH_VOTE_YES}, nil
}

// CommitBranch applies a prepared branch. An unknown branch counts as committed and forgotten.
func (a *application) CommitBranch(_ context.Context, request *pb.CommitBranchRequest) (*pb.CommitBranchResponse, error) {
	a.mutex.Lock()
	defer a.mutex.Unlock()

	key := branchKey{request.Transaction, request.Branch}
	switch a.account.states[key] {
	case unknown:
		return &pb.CommitBranchResponse{Outcome: outcomes[committed]}, nil
	case prepared:
		a.account.store(record{Key: key, State: committed})
	}
	return &pb.CommitBranchResponse{Outcome: outcomes[a.account.states[key]]}, nil
}

// AbortBranch releases a prepared branch. It also stores an unknown one, whose prepare may still arrive.
func (a *application) AbortBranch(_ context.Context, request *pb.AbortBranchRequest) (*pb.AbortBranchResponse, error) {
	a.mutex.Lock()
	defer a.mutex.Unlock()

	key := branchKey{request.Transaction, request.Branch}
	switch a.account.states[key] {
	case unknown, prepared:
		a.account.store(record{Key: key, State: aborted})
	}
	return &pb.AbortBranchResponse{Outcome: outcomes[a.account.states[key]]}, nil
}

// ListPreparedBranches lists the branches that are waiting for a decision.
func (a *application) ListPreparedBranches(context.Context, *pb.ListPreparedBranchesRequest) (*pb.ListPreparedBranchesResponse, error) {
	a.mutex.Lock()
	defer a.mutex.Unlock()

	var branches []*pb.PreparedBranch
	for key := range a.account.promised {
		branches = append(branches, &pb.PreparedBranch{Transaction: key.Transaction, Branch: key.Branch})
	}
	return &pb.ListPreparedBranchesResponse{Branches: branches}, nil
}

func voteNo(detail string) *pb.PrepareBranchResponse {
	return &pb.PrepareBranchResponse{Vote: pb.BranchVote_BRANCH_VOTE_NO, Detail: detail}
}

func parseMoves(operations []*pb.ApplicationOperation) ([]move, error) {
	var moves []move
	for _, operation := range operations {
		if operation.Call != "move" {
			return nil, fmt.Errorf("expected moves or a single audit, but got %q", operation.Call)
		}
		var arguments struct{ ID, Amount *int64 }
		err := json.Unmarshal([]byte(operation.Arguments), &arguments)
		if err != nil || arguments.ID == nil || arguments.Amount == nil {
			return nil, fmt.Errorf("move needs id and amount as integers of up to 53 bits, but got %s", operation.Arguments)
		}
		moves = append(moves, move{ID: *arguments.ID, Amount: *arguments.Amount})
	}
	return moves, nil
}
