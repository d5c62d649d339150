import java.io.IOException;
import java.util.Set;
import org.springframework.http.HttpMethod;
import org.springframework.http.HttpRequest;
import org.springframework.http.client.ClientHttpRequestExecution;
import org.springframework.http.client.ClientHttpRequestInterceptor;
import org.springframework.http.client.ClientHttpResponse;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.context.request.ServletRequestAttributes;

/**
 * Copies a request's context to its calls. A call from another thread gets none, so the sidecar refuses it.
 * This class belongs in the package of NemconFilter.
 */
public class NemconCalls implements ClientHttpRequestInterceptor {
  private static final Set<String> LOOPBACK = Set.of("127.0.0.1", "localhost", "[::1]");
  private static final Set<HttpMethod> READING_METHODS = Set.of(HttpMethod.GET, HttpMethod.HEAD);

  @Override
  public ClientHttpResponse intercept(HttpRequest call, byte[] body, ClientHttpRequestExecution execution)
      throws IOException {
    var part = NemconFilter.currentPart();
    if (part == null) {
      copyPlainContext(call);
      return execution.execute(call, body);
    }
    call.getHeaders().set("Nemcon-Context", part.context);
    if (mayChangeService(call)) part.noteCall();
    var response = execution.execute(call, body);
    // A refused call fails the request, even if the handler ignores the response.
    var failure = response.getHeaders().getFirst("Nemcon-Failure");
    if (failure != null) part.failWith(failure);
    return response;
  }

  private static void copyPlainContext(HttpRequest call) {
    if (RequestContextHolder.getRequestAttributes() instanceof ServletRequestAttributes current) {
      var context = current.getRequest().getHeader("Nemcon-Context");
      call.getHeaders().set("Nemcon-Context", context == null ? "none" : context);
    }
  }

  /** The sidecar takes calls to other services on loopback. */
  private static boolean mayChangeService(HttpRequest call) {
    var host = call.getURI().getHost();
    return host != null && LOOPBACK.contains(host) && !READING_METHODS.contains(call.getMethod());
  }
}
