package invalid.nemcon;

import java.io.IOException;
import org.springframework.http.HttpRequest;
import org.springframework.http.client.ClientHttpRequestExecution;
import org.springframework.http.client.ClientHttpRequestInterceptor;
import org.springframework.http.client.ClientHttpResponse;

/**
 * Copies a request's context to its calls. The clients from Spring Boot's builders have this
 * interceptor already, and any other {@code RestClient} or {@code RestTemplate} needs it:
 *
 * <pre>{@code
 * RestClient.builder().requestInterceptor(new NemconCalls()).build();
 * }</pre>
 *
 * <p>A call from another thread gets no context, so the sidecar refuses it.
 */
public final class NemconCalls implements ClientHttpRequestInterceptor {
  /** Creates an interceptor, which any number of clients and threads can share. */
  public NemconCalls() {}

  @Override
  public ClientHttpResponse intercept(
      HttpRequest call, byte[] body, ClientHttpRequestExecution execution) throws IOException {
    var scope = Calls.scopeOf(Scope.current(), call.getHeaders());
    if (scope == null) {
      return execution.execute(call, body);
    }
    call.getHeaders().set(Scope.CONTEXT_HEADER, scope.context());
    Calls.noteCall(scope, call.getMethod(), call.getURI());
    var response = execution.execute(call, body);
    Calls.noteResponse(scope, response.getHeaders());
    return response;
  }
}
