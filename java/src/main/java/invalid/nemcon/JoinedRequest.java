package invalid.nemcon;

import jakarta.servlet.AsyncContext;
import jakarta.servlet.RequestDispatcher;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletRequestWrapper;
import java.util.Set;

/**
 * A request that stays in its thread, and tells its part of an exception that Spring MVC has
 * resolved.
 */
final class JoinedRequest extends HttpServletRequestWrapper {
  /**
   * The DispatcherServlet sets the first if a resolver has written the response, and the second for
   * its view.
   */
  private static final Set<String> EXCEPTION_ATTRIBUTES =
      Set.of(
          "org.springframework.web.servlet.DispatcherServlet.EXCEPTION",
          RequestDispatcher.ERROR_EXCEPTION);

  private final Part part;

  JoinedRequest(HttpServletRequest request, Part part) {
    super(request);
    this.part = part;
  }

  @Override
  public void setAttribute(String name, Object value) {
    if (value != null && EXCEPTION_ATTRIBUTES.contains(name)) {
      part.noteException();
    }
    super.setAttribute(name, value);
  }

  @Override
  public boolean isAsyncSupported() {
    return false;
  }

  @Override
  public AsyncContext startAsync() {
    throw new IllegalStateException("A request with a ticket can't be asynchronous.");
  }

  @Override
  public AsyncContext startAsync(ServletRequest request, ServletResponse response) {
    return startAsync();
  }
}
