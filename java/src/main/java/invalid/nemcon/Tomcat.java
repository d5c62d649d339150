package invalid.nemcon;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.Map;
import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/** What only Tomcat lets a request do. */
final class Tomcat {
  private static final Log LOG = LogFactory.getLog(Tomcat.class);
  private static final Set<Integer> STATUSES_WITHOUT_BODY = Set.of(204, 205, 304);

  private Tomcat() {}

  /** Returns Tomcat's resources, which lead to its context, or null in another container. */
  static Object resourcesOf(HttpServletRequest request) {
    return request.getServletContext().getAttribute("org.apache.catalina.resources");
  }

  static boolean canDetachResponse(HttpServletRequest request) {
    return resourcesOf(request) != null && request.getProtocol().equals("HTTP/1.1");
  }

  /**
   * Makes the response complete for its client even while the request's thread goes on. Returns
   * false if that is not possible.
   */
  static boolean tryDetachResponse(
      HttpServletRequest request, HttpServletResponse response, int status) {
    if (!canDetachResponse(request) || response.isCommitted()) {
      return false;
    }
    // The next request on this connection would wait for the thread, and may belong to the same
    // transaction.
    response.setHeader("Connection", "close");
    // With that header Tomcat ends a body of unknown length by closing the connection, unless it
    // expects trailers.
    if (!STATUSES_WITHOUT_BODY.contains(status) && !request.getMethod().equals("HEAD")) {
      response.setTrailerFields(Map::of);
    }
    return true;
  }

  /** Sends the rest of a response, after any error page. */
  static void finish(HttpServletResponse response) {
    try {
      try {
        response.getOutputStream().close();
      } catch (IllegalStateException hasWriter) {
        response.getWriter().close();
      }
    } catch (IOException error) {
      LOG.debug("The client has not taken the end of its response.", error);
    }
  }
}
