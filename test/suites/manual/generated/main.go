// Uses the generated client as Main.java does, and prints what it reads. The argument is the server's URL.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	api "generated/openapi"
)

func must[Answer any](answer Answer, _ any, err error) Answer {
	if err != nil {
		panic(err)
	}
	return answer
}

func show(result api.Result) {
	row := result.Rows[0]
	fmt.Printf("%.0f %.2f %s %s\n", *row[0].Float64, *row[1].Float64, *row[2].ValueAnyOf.Integer, *row[3].String)
}

func main() {
	config := api.NewConfiguration()
	config.Servers = api.ServerConfigurations{{URL: os.Args[1]}}
	client, ctx := api.NewAPIClient(config).DefaultAPI, context.Background()
	parameters := []api.Parameter{
		{Float64: api.PtrFloat64(20000001)},
		{Float64: api.PtrFloat64(1234567.89)},
		{ParameterAnyOf: &api.ParameterAnyOf{Integer: api.PtrString("9007199254740993")}},
		{String: api.PtrString("007")},
	}
	operations := []api.Operation{{Sql: api.PtrString("SELECT ?, ?, ?, ?"), Parameters: &api.OperationParameters{ArrayOfParameter: &parameters}}}
	submit := func(participant string) api.ApiV1TransactionsPostRequest {
		branches := []api.TransactionBranchesInner{{Participant: participant, Operations: operations}}
		return client.V1TransactionsPost(ctx).Transaction(api.Transaction{Branches: branches})
	}
	show(must(submit("bank-a").Execute()).Branches[0].Results[0])

	first := must(client.V1TransactionsBeginPost(ctx).Execute()).Begun
	fmt.Println(must(client.V1TransactionsIdAbortPost(ctx, first.Transaction).Execute()).Outcome)
	begin := client.V1TransactionsBeginPost(ctx).IdempotencyKey("go").Begin(api.Begin{KeyAt: api.PtrString("bank-a"), Since: &first.Began})
	begun := must(begin.Execute()).Begun
	fmt.Println(begun.Began == first.Began)
	worked := must(client.V1TransactionsIdBranchesParticipantPost(ctx, begun.Transaction, "bank-a").Work(api.Work{Operations: operations}).Execute())
	show(worked.V1TransactionsIdBranchesParticipantPost200ResponseAnyOf.Results[0])
	fmt.Println(must(client.V1TransactionsIdCommitPost(ctx, begun.Transaction).Commit(api.Commit{Value: 20000001}).Execute()).Outcome)
	fmt.Printf("%.0f\n", must(begin.Execute()).Outcome.Value)

	// A problem has more fields than the description names.
	var refusal *api.GenericOpenAPIError
	_, _, err := submit("nobody").Execute()
	errors.As(err, &refusal)
	fmt.Println(refusal.Model().(api.Problem).Reason)
}
