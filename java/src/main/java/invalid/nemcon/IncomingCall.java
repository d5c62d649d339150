package invalid.nemcon;

import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/** The rules for one call that this service takes, which are the same for HTTP and gRPC. */
final class IncomingCall {
  /** By this answer a caller learns that the service joins. */
  static final Failure PROOF = new Failure(400, "TICKET_REFUSED This is no ticket.");

  static final Failure UNMARKED =
      new Failure(
          403,
          "INVALID_REQUEST This service takes a write only with a ticket, or with the header"
              + " Nemcon-Context: none. Name it in the caller's services, call it in outside, or"
              + " open the route by the option plain or NEMCON_PLAIN.");

  private static final AtomicLong MINUTE_OF_WARNING = new AtomicLong();
  private static final Log LOG = LogFactory.getLog(IncomingCall.class);
  private static final String LIBRARY = "nemcon-spring-boot-starter/0.28.0";
  private static final Pattern TRANSACTION_CONTEXT =
      Pattern.compile("[0-9a-f]{32}|unproxied|readonly");

  enum Kind {
    PROBE,
    JOINED,
    /** It has come from within a transaction, without a ticket. */
    UNTICKETED,
    /** It may write, and may have come from a client that its caller does not see. */
    UNMARKED,
    PLAIN
  }

  interface Handler {
    /** Returns the status of its answer, which is still held. */
    int handle(Scope scope) throws Exception;
  }

  private final ApplicationBeans application;
  private final UnaryOperator<String> header;
  private final String ticket;
  private final String context;
  private Scope joined;

  /** Takes what returns one of the call's headers, or null. */
  IncomingCall(ApplicationBeans application, UnaryOperator<String> header) {
    this.application = application;
    this.header = header;
    ticket = header.apply(Call.TICKET_HEADER);
    context = text(Scope.CONTEXT_HEADER);
  }

  Kind kind(boolean mayWrite, String path) {
    if (ticket != null) {
      return ticket.equals("probe") ? Kind.PROBE : Kind.JOINED;
    }
    if (TRANSACTION_CONTEXT.matcher(context).matches()) {
      return Kind.UNTICKETED;
    }
    if (!mayWrite
        || context.equals(Scope.OUTSIDE.context())
        || application.settings().isOpen(path)) {
      return Kind.PLAIN;
    }
    var minute = System.currentTimeMillis() / 60_000;
    if (MINUTE_OF_WARNING.getAndSet(minute) != minute) {
      LOG.warn("A request to " + path + " was refused: " + UNMARKED.text());
    }
    return Kind.UNMARKED;
  }

  /** Takes the fields of its {@link Origin}. */
  Scope plainScope(String request, Consumer<String> onBegin) {
    var origin = new Origin(request, header.apply("traceparent"), onBegin);
    return new Scope(hasContext() ? context : Scope.OUTSIDE.context(), null, null, origin);
  }

  /**
   * Returns the scope with the call's part, which has not joined yet.
   *
   * @param sessions null unless the call is a servlet's request
   */
  Scope open(Sessions sessions) {
    var joins = Map.of("ticket", ticket, "call", text("Nemcon-Call"));
    var run = new Run(application.settings().server(), joins);
    var part = new Part(application, ticket, sessions, run);
    joined = new Scope(hasContext() ? context : Scope.UNPROXIED, part);
    return joined;
  }

  /** Runs the handler, and prepares or rolls back. Returns its exception, or null. */
  Throwable run(Handler handler) {
    var part = joined.part();
    try {
      part.joinEarly();
      part.finish(handler.handle(joined));
      return null;
    } catch (Exception | Error error) {
      part.fail(error);
      if (part.failure().status() == 500) {
        LOG.error(
            "A request of the transaction "
                + part.transaction()
                + " is rolled back: "
                + part.failure().text(),
            error);
      }
      return error;
    } finally {
      part.close();
    }
  }

  /**
   * In the middle of a chain, nemcon judges the request's calls. Returns the abort if the handler's
   * own response has caused it, and so stays. Any other abort fails the part.
   */
  Failure reportCalls(int status) {
    var part = joined.part();
    var response =
        Run.answer(status, name -> name.endsWith("rollback") ? part.rollbackHeader(status) : null);
    response.compute("accept", (_, _) -> header.apply("Nemcon-Accept"));
    try {
      var ending = part.run().end(part, Map.of("response", response), 0);
      if (ending == null || "open".equals(ending.get("outcome"))) {
        return null;
      }
      var failure = Failure.of((String) ending.get("reason"), (String) ending.get("detail"));
      if (Boolean.TRUE.equals(ending.get("isOwn"))) {
        return failure;
      }
      part.fail(failure);
    } catch (NemconException error) {
      part.fail(Failure.of(error.reason(), error.detail()));
    }
    return null;
  }

  /**
   * Returns nemcon's headers for the answer, and publishes the failure that they name.
   *
   * @param ofCalls the result of {@link #reportCalls}
   */
  Map<String, String> conclude(int status, Failure ofCalls) {
    var part = joined.part();
    var failure = part.failure() == null ? ofCalls : part.failure();
    if (failure != null) {
      publish(failure.toEvent(part.transaction()));
    }
    var headers = new HashMap<>(Map.of("Nemcon-Library", LIBRARY));
    var source = part.source();
    headers.compute("Nemcon-Connections", (_, _) -> source == null ? null : source.poolSize());
    headers.compute(Failure.HEADER, (_, _) -> failure == null ? null : failure.header());
    if (part.failure() == null) {
      headers.compute("Nemcon-Rollback", (_, _) -> part.rollbackHeader(status));
    }
    return headers;
  }

  /** Has to precede the answer. Returns what waits for the decision and runs the work, or null. */
  Runnable announceEffects() {
    var effects = joined.part().effects();
    var sidecar = new Sidecar(application.settings().server());
    return effects.isEmpty() ? null : effects.announce(sidecar, joined.context());
  }

  /** A listener works outside the transaction, and can't change the answer. */
  private void publish(RequestFailedEvent event) {
    try {
      Scope.OUTSIDE.run(() -> application.events().publishEvent(event));
    } catch (Exception | Error error) {
      LOG.error("A listener of " + event + " has failed.", error);
    }
  }

  private boolean hasContext() {
    return !context.isEmpty() && !context.equals(Scope.OUTSIDE.context());
  }

  private String text(String name) {
    return Objects.requireNonNullElse(header.apply(name), "");
  }
}
