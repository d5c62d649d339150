package invalid.nemcon;

import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import org.springframework.web.util.ContentCachingResponseWrapper;

/**
 * Holds back all that would commit the response, so that a failure of the part can still replace
 * it.
 */
final class HeldResponse extends ContentCachingResponseWrapper {
  private interface Ending {
    void send(HttpServletResponse response) throws IOException;
  }

  /** A redirect or an error page, which the container makes. */
  private Ending ending;

  private int endingStatus;

  HeldResponse(HttpServletResponse response) {
    super(concealed(response));
  }

  /**
   * After a forward, Tomcat would look behind all wrappers for its own response, and finish that.
   */
  private static HttpServletResponse concealed(HttpServletResponse response) {
    return Reflection.proxy(
        HttpServletResponse.class,
        (_, method, arguments) -> Reflection.forward(response, method, arguments));
  }

  @Override
  public void sendError(int status) {
    sendError(status, null);
  }

  @Override
  public void sendError(int status, String message) {
    // Tomcat sends early hints this way, and the real response follows them.
    if (status >= 200) {
      endWith(status, response -> response.sendError(status, message));
    }
  }

  @Override
  public void sendRedirect(String location) {
    sendRedirect(location, SC_FOUND, true);
  }

  @Override
  public void sendRedirect(String location, int status) {
    sendRedirect(location, status, true);
  }

  @Override
  public void sendRedirect(String location, boolean clearsBuffer) {
    sendRedirect(location, SC_FOUND, clearsBuffer);
  }

  @Override
  public void sendRedirect(String location, int status, boolean clearsBuffer) {
    var body = getContentAsByteArray();
    endWith(
        status,
        response -> {
          if (!clearsBuffer) {
            response.setBufferSize(body.length + 1);
            response.getOutputStream().write(body);
          }
          response.sendRedirect(location, status, clearsBuffer);
        });
    setHeader("Location", location);
  }

  @Override
  public int getStatus() {
    return ending == null ? super.getStatus() : endingStatus;
  }

  @Override
  public boolean isCommitted() {
    return ending != null || super.isCommitted();
  }

  @Override
  public void reset() {
    requireUncommitted();
    super.reset();
  }

  void release() throws IOException {
    if (ending == null) {
      copyBodyToResponse();
    } else {
      ending.send((HttpServletResponse) getResponse());
    }
  }

  private void endWith(int status, Ending ending) {
    requireUncommitted();
    this.ending = ending;
    endingStatus = status;
  }

  private void requireUncommitted() {
    if (isCommitted()) {
      throw new IllegalStateException("The response has been committed.");
    }
  }
}
