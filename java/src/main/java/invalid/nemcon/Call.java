package invalid.nemcon;

import java.io.IOException;
import java.net.ConnectException;
import java.net.URI;
import java.net.UnknownHostException;
import java.net.http.HttpConnectTimeoutException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.UnaryOperator;

/** The rules for one call of a request, which are the same for all clients. */
final class Call {
  static final String TICKET_HEADER = "Nemcon-Ticket";
  static final Set<String> SAFE_METHODS = Set.of("GET", "HEAD", "OPTIONS", "TRACE");

  /** The call that this thread is sending. */
  private static final ScopedValue<Call> SENDING = ScopedValue.newInstance();

  private static final Set<String> LOOPBACK = Set.of("127.0.0.1", "localhost", "[::1]");

  /** A client that waits for its response. */
  interface Client<R> {
    /** Sends the call with these headers beside its own. */
    R send(Map<String, String> headers) throws IOException;

    /** Sends the call as a HEAD without a body, and closes its response. */
    Head probe(Map<String, String> headers) throws IOException;

    Head headOf(R response) throws IOException;
  }

  /** The head of a response, with what returns one of its headers or null. */
  record Head(int status, UnaryOperator<String> header) {}

  private final Scope scope;
  private boolean isNoted;
  private boolean mayWrite;

  /** The named service that it goes to, or null. */
  private Run.Target target;

  private Map<String, String> description;
  private Run.Entry entry;

  private Call(Scope scope) {
    this.scope = scope;
  }

  /**
   * Notes a call that is about to be sent. Returns null if it belongs to no request.
   *
   * @param header returns a header that the application has given it, or null
   * @param addresses the application's, and then the one that a load balancer has chosen
   */
  static Call begin(Scope scope, UnaryOperator<String> header, String method, List<URI> addresses) {
    if (scope == null) {
      if (!SAFE_METHODS.contains(method) && Transactions.isNamed(addresses)) {
        throw Part.refuseForAll(
            "This thread belongs to no request or transaction, so its call to a named service would"
                + " commit alone. Call from the thread of @Atomic, or within Nemcon.outside.");
      }
      return null;
    }
    var call = new Call(scope);
    if (scope.part() == null) {
      return call;
    }
    call.findService(addresses, method, header.apply("Nemcon-Accept"));
    call.mayWrite = !SAFE_METHODS.contains(method);
    // The sidecar takes calls to other services on loopback.
    if (call.mayWrite && (call.target != null || isLoopback(addresses.getLast()))) {
      call.noteOnce();
    }
    return call;
  }

  static boolean isLoopback(URI address) {
    return address.getHost() != null && LOOPBACK.contains(address.getHost());
  }

  /** Whether a header describes a body, which a probe lacks. */
  static boolean isOfBody(String header) {
    return header.matches("(?i)content-.*|transfer-encoding|expect");
  }

  /** Whether a client above the asking one has seen the call. */
  static boolean isSending() {
    return SENDING.isBound();
  }

  static boolean isSendingTicket() {
    return isSending() && SENDING.get().needsTicket();
  }

  <R> R sendBy(Client<R> client) throws IOException {
    return ScopedValue.where(SENDING, this).call(() -> exchange(client));
  }

  private <R> R exchange(Client<R> client) throws IOException {
    try {
      takeTicket();
      if (needsProbe()) {
        noteProbe(client.probe(probeHeaders()));
      }
      // A call that is meant to commit alone has to pass UnseenCalls.
      var response =
          scope.part() == null ? scope.call(() -> client.send(headers())) : client.send(headers());
      noteResponse(client.headOf(response));
      return response;
    } catch (IOException | RuntimeException error) {
      noteError(error);
      throw error;
    }
  }

  boolean needsTicket() {
    return target != null;
  }

  /** May wait for nemcon. */
  void takeTicket() {
    var part = scope.part();
    if (target == null) {
      return;
    }
    if (part.failure() != null) {
      throw new NemconException("NOT_ACTIVE", "The call was not sent: " + part.failure().text());
    }
    Run.Entry given;
    try {
      given = part.run().enter(target, description);
    } catch (NemconException error) {
      part.fail(Failure.of(error.reason(), error.detail()));
      throw error;
    }
    if (given.isFutile()) {
      throw new NemconException(
          "NOT_ACTIVE", "The call was not sent, since an earlier one has not succeeded.");
    }
    entry = given;
  }

  boolean needsProbe() {
    return entry != null
        && entry.needsProbe()
        && !scope.part().services().unprobed().contains(target.participant());
  }

  Map<String, String> probeHeaders() {
    return Map.of(TICKET_HEADER, "probe");
  }

  /** Keeps the call from a service that would commit it alone. */
  void noteProbe(Head head) {
    entry.report().put("probe", Run.answer(head.status(), head.header()));
    if (!Objects.toString(head.header().apply(Failure.HEADER)).startsWith("TICKET_REFUSED")) {
      entry.hasFailed().set(true);
      throw new NemconException(
          "NOT_JOINED",
          "The call was not sent, since its service has answered a probe with "
              + head.status()
              + ".");
    }
  }

  Map<String, String> headers() {
    return entry == null
        ? Map.of(Scope.CONTEXT_HEADER, scope.context())
        : Map.of(TICKET_HEADER, entry.ticket(), "Nemcon-Call", entry.progress());
  }

  void noteResponse(Head head) {
    var part = scope.part();
    if (entry != null) {
      entry.report().put("answer", Run.answer(head.status(), head.header()));
    }
    // A load balancer may have turned a service's name into a --call port after the call began.
    if (mayWrite && "joined".equals(head.header().apply("Nemcon-Call"))) {
      noteOnce();
    }
    // A refused call fails the request, even if the handler ignores the response.
    var failure = head.header().apply(Failure.HEADER);
    if (part != null && failure != null) {
      part.fail(new Failure(500, failure));
    }
  }

  void noteError(Throwable error) {
    if (entry == null) {
      return;
    }
    for (var cause = error; cause != null; cause = cause.getCause()) {
      if (cause instanceof ConnectException
          || cause instanceof UnknownHostException
          || cause instanceof HttpConnectTimeoutException) {
        entry.report().put("isUnreached", true);
      }
    }
    entry.hasFailed().set(true);
  }

  private void findService(List<URI> addresses, String method, String accept) {
    for (var address : addresses) {
      var participant = scope.part().services().participantAt(address);
      if (participant != null) {
        target = new Run.Target(participant, originOf(address));
        var path = Objects.toString(address.getRawPath(), "");
        description =
            Map.of("method", method, "path", path, "accept", Objects.toString(accept, ""));
        return;
      }
    }
  }

  private void noteOnce() {
    if (!isNoted) {
      isNoted = true;
      scope.part().noteCall();
    }
  }

  private static String originOf(URI address) {
    return address.getScheme() + "://" + Services.authorityOf(address);
  }
}
