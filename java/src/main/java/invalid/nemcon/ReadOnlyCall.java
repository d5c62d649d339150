package invalid.nemcon;

import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.sql.Connection;
import java.sql.SQLException;

/**
 * A call that has come from within a transaction without a ticket. It may read, and its writes
 * would commit alone.
 */
final class ReadOnlyCall {
  static final String CONTEXT = "readonly";
  static final Failure REFUSAL =
      Failure.of(
          "INVALID_REQUEST",
          "This call is made within a transaction, and has no ticket, so it would commit alone."
              + " Name this service in the caller's NEMCON_SERVICES, send the call to a --call port"
              + " of the caller's sidecar, or make it in outside.");

  /** It is null once the request has ended, since the container uses it again. */
  private HttpServletResponse response;

  ReadOnlyCall(HttpServletResponse response) {
    this.response = response;
  }

  synchronized void end() {
    response = null;
  }

  /** Returns a stand-in that refuses a statement which writes by its words. */
  Connection watch(Connection connection) {
    return ReadingConnections.of(connection, this::refuse);
  }

  /** Answers at once, since the handler may catch the error, and its response is not held. */
  private synchronized SQLException refuse() throws IOException {
    if (response != null && !response.isCommitted()) {
      Middleware.answer(response, REFUSAL);
      response.setContentLength(0);
      response.flushBuffer();
    }
    return new SQLException(REFUSAL.text());
  }
}
