import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.openapitools.client.*;
import org.openapitools.client.api.DefaultApi;
import org.openapitools.client.model.*;

/**
 * Uses the generated client as main.go does, and prints what it reads. The argument is the server's
 * URL.
 */
class Main {
  static void show(Result result) {
    var row = result.getRows().get(0);
    System.out.printf(
        Locale.ROOT,
        "%.0f %.2f %s %s%n",
        row.get(0).getDouble(),
        row.get(1).getDouble(),
        row.get(2).getValueAnyOf().getInteger(),
        row.get(3).getString());
  }

  static Transaction at(String participant, Operation operation) {
    return new Transaction()
        .addBranchesItem(
            new TransactionBranchesInner().participant(participant).addOperationsItem(operation));
  }

  public static void main(String[] arguments) throws Exception {
    var client = new DefaultApi(new ApiClient().setBasePath(arguments[0]).setReadTimeout(0));
    var parameters =
        List.of(
            new Parameter(20000001.0),
            new Parameter(1234567.89),
            new Parameter(new ParameterAnyOf().integer("9007199254740993")),
            new Parameter("007"));
    var operation =
        new Operation().sql("SELECT ?, ?, ?, ?").parameters(new OperationParameters(parameters));
    var byName =
        new OperationParameters(
            Map.of("a", 20000001, "b", 1234567.89, "c", 9007199254740993L, "d", "007"));
    var named = new Operation().sql("SELECT :a, :b, :c, :d").parameters(byName);
    show(
        client
            .v1TransactionsPost(null, at("bank-a", named))
            .getBranches()
            .get(0)
            .getResults()
            .get(0));

    var first = client.v1TransactionsBeginPost(null, new Begin()).getBegun();
    System.out.println(client.v1TransactionsIdAbortPost(first.getTransaction()).getOutcome());
    var begin = new Begin().keyAt("bank-a").since(first.getBegan());
    var begun = client.v1TransactionsBeginPost("java", begin).getBegun();
    System.out.println(begun.getBegan().equals(first.getBegan()));
    var worked =
        client.v1TransactionsIdBranchesParticipantPost(
            begun.getTransaction(), "bank-a", null, new Work().addOperationsItem(operation));
    show(worked.getV1TransactionsIdBranchesParticipantPost200ResponseAnyOf().getResults().get(0));
    System.out.println(
        client
            .v1TransactionsIdCommitPost(begun.getTransaction(), new Commit().value(20000001))
            .getOutcome());
    System.out.printf(
        "%.0f%n", client.v1TransactionsBeginPost("java", begin).getOutcome().getValue());

    try {
      client.v1TransactionsPost(null, at("nobody", operation));
    } catch (ApiException refusal) {
      System.out.println(Problem.fromJson(refusal.getResponseBody()).getReason());
    }
    // OkHttp's threads would keep the process alive.
    System.exit(0);
  }
}
