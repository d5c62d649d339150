package invalid.nemcon;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLHandshakeException;
import org.springframework.boot.json.BasicJsonParser;
import org.springframework.boot.json.JsonParseException;
import org.springframework.boot.json.JsonParser;
import org.springframework.boot.json.JsonParserFactory;
import org.springframework.boot.json.JsonWriter;
import org.springframework.util.function.SingletonSupplier;

/** nemcon's HTTP API, at one or several addresses. */
final class Server {
  /** How long one of several servers may be silent before the next one is asked. */
  private static final long SILENCE_MS = 3_000;

  private static final long ROUND_PAUSE_MS = 100;

  private final List<URI> urls;
  private final Credentials credentials;
  private final SingletonSupplier<JsonParser> parser =
      SingletonSupplier.of(JsonParserFactory::getJsonParser);

  /** It is null until it is needed. */
  private HttpClient client;

  /** Those of the files that were last read for the client. */
  private List<Long> versions;

  /** The index of the address that is asked first. */
  private volatile int current;

  Server(List<URI> urls, Credentials credentials) {
    this.urls = urls;
    this.credentials = credentials;
  }

  boolean isKnown() {
    return !urls.isEmpty();
  }

  /** Returns null unless the address may be a sidecar's, which is a single one without TLS. */
  URI sidecar() {
    return urls.size() == 1 && urls.getFirst().getScheme().equals("http") ? urls.getFirst() : null;
  }

  /** Repeats a request at the next address for as long as that may help. */
  Map<String, Object> ask(
      String path, Map<String, ?> request, Map<String, String> headers, Deadline deadline) {
    if (!isKnown() || parser.obtain() instanceof BasicJsonParser) {
      throw new NemconException(
          "CONFIG_INVALID",
          isKnown()
              ? "Transactions need Jackson or Gson among the application's libraries."
              : "The address of nemcon is not known. Set NEMCON_URL or nemcon.url.");
    }
    var body = HttpRequest.BodyPublishers.ofString(JsonWriter.standard().writeToString(request));
    var id = UUID.randomUUID();
    var firstNanos = System.nanoTime();
    var unanswered = 0;
    NemconException told = null;
    for (var tries = 1; ; tries++) {
      var waitMs = urls.size() > 1 ? Math.min(deadline.leftMs(), SILENCE_MS) : deadline.leftMs();
      var ageMs = (System.nanoTime() - firstNanos) / 1_000_000;
      var post = HttpRequest.newBuilder().POST(body);
      headers.forEach(post::header);
      try {
        return sendCopy(
            path, post.header("Nemcon-Repeat", id + " " + unanswered + " " + ageMs), waitMs);
      } catch (NemconException error) {
        if (!error.isRetryable()) {
          throw error;
        }
        // A problem that nemcon has answered with has no cause.
        unanswered += error.getCause() == null ? 0 : 1;
        // The end of the time says less than the failure before it.
        told = told == null || deadline.leftMs() > 0 ? error : told;
      }
      if (!deadline.sleep(tries % urls.size() == 0 ? ROUND_PAUSE_MS : 0)) {
        throw told;
      }
    }
  }

  private Map<String, Object> sendCopy(String path, HttpRequest.Builder post, long waitMs) {
    var at = current;
    HttpResponse<String> response = null;
    try {
      response = send(at, path, post, waitMs);
      var answer = parser.obtain().parseMap(response.body());
      if (response.statusCode() == 200) {
        return answer;
      }
      if (!(answer.get("reason") instanceof String reason)) {
        throw new JsonParseException();
      }
      var isRetryable = Boolean.TRUE.equals(answer.get("retryable"));
      if (isRetryable) {
        moveOn(at);
      }
      throw new NemconException(reason, "" + answer.get("detail"), isRetryable, null);
    } catch (IOException | JsonParseException error) {
      moveOn(at);
      // A load balancer answers with a 5xx while it has no server.
      throw unreachable(at, error, response == null || response.statusCode() >= 500);
    }
  }

  /** Returns the body of a successful response. After a failure, the next address is asked. */
  String get(String path, long waitMs) throws IOException {
    var at = current;
    try {
      var response = send(at, path, HttpRequest.newBuilder(), waitMs);
      if (response.statusCode() != 200) {
        throw new IOException(urls.get(at) + " has answered " + response.statusCode() + ".");
      }
      return response.body();
    } catch (IOException error) {
      moveOn(at);
      throw error;
    }
  }

  private void moveOn(int from) {
    current = (from + 1) % urls.size();
  }

  private HttpResponse<String> send(int at, String path, HttpRequest.Builder request, long waitMs)
      throws IOException {
    request.uri(urls.get(at).resolve(path)).timeout(Duration.ofMillis(Math.max(1, waitMs)));
    request.header("Content-Type", "application/json");
    if (!credentials.token().isEmpty()) {
      request.header("Authorization", "Bearer " + credentials.token());
    }
    try {
      return client().send(request.build(), HttpResponse.BodyHandlers.ofString());
    } catch (InterruptedException error) {
      Thread.currentThread().interrupt();
      throw new IOException("The thread is interrupted.", error);
    }
  }

  /** Follows renewed files. The former client ends by itself after its last request. */
  private HttpClient client() {
    var present = credentials.versions();
    synchronized (this) {
      if (!present.equals(versions)) {
        try {
          client = newClient(credentials.sslContext());
          versions = present;
        } catch (IllegalStateException unusable) {
          // A renewal replaces the files one after the other, and the old ones do until then.
          if (client == null) {
            throw unusable;
          }
        }
      }
      return client;
    }
  }

  private static HttpClient newClient(SSLContext secure) {
    var builder =
        HttpClient.newBuilder()
            .version(HttpClient.Version.HTTP_1_1)
            // A pool's threads would only hand each short answer on, at a third more CPU time.
            .executor(Runnable::run)
            .proxy(HttpClient.Builder.NO_PROXY);
    return (secure == null ? builder : builder.sslContext(secure)).build();
  }

  private NemconException unreachable(int at, Exception error, boolean mayPass) {
    var remedy =
        error instanceof SSLHandshakeException
            ? "Check the address, and the files of nemcon.tls."
            : "Check that nemcon serve runs at this address, and that the address has https if the"
                + " server has TLS.";
    var detail = urls.get(at) + " can't be asked: " + error + ". " + remedy;
    return new NemconException("COORDINATOR_UNREACHABLE", detail, mayPass, error);
  }
}
