// Sends a transfer to `nemcon dev` over HTTP, and retries it under an idempotency key
// (docs/use/http-api.md).
import java.net.http.*;

String add(String participant, int amount, int customer) {
  return """
  {"participant": "%s", "operations": [{
    "sql": "UPDATE checking SET balance = balance + ? WHERE customer = ?",
    "parameters": [%d, %d], "expect": {"rows": 1}}]}
  """
      .formatted(participant, amount, customer);
}

void main() throws Exception {
  String url = System.getenv().getOrDefault("NEMCON_URL", "http://127.0.0.1:7410");
  String body = "{\"branches\": [" + add("bank-a", -10, 1) + "," + add("bank-b", 10, 7) + "]}";
  HttpRequest request =
      HttpRequest.newBuilder(URI.create(url + "/v1/transactions"))
          .header("Content-Type", "application/json")
          .header("Idempotency-Key", "\"transfer-in-java\"")
          .POST(HttpRequest.BodyPublishers.ofString(body))
          .build();
  HttpClient client = HttpClient.newHttpClient();
  for (int tries = 0; tries < 10; tries++) {
    HttpResponse<String> answer = client.send(request, HttpResponse.BodyHandlers.ofString());
    IO.println(answer.body());
    if (answer.statusCode() != 202 && !answer.body().contains("\"retryable\":true")) {
      break;
    }
    Thread.sleep(1_000);
  }
}
