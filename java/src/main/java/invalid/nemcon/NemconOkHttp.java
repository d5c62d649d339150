package invalid.nemcon;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import okhttp3.Interceptor;
import okhttp3.OkHttpClient;
import okhttp3.Request;
import okhttp3.Response;

/**
 * Lets the calls of a transaction join it. An {@code OkHttpClient} that is a bean has this
 * interceptor already, and any other one needs it:
 *
 * <pre>{@code
 * new OkHttpClient.Builder().addInterceptor(new NemconOkHttp()).build();
 * }</pre>
 *
 * <p>A call by {@code enqueue} runs in another thread, and so belongs to no transaction.
 */
public final class NemconOkHttp implements Interceptor {
  /** Creates an interceptor, which any number of clients and threads can share. */
  public NemconOkHttp() {}

  /** Returns the object, or a copy with the interceptor if it is a client of OkHttp's own class. */
  static Object adapt(Object given) {
    return given instanceof OkHttpClient client
            && client.getClass() == OkHttpClient.class
            && client.interceptors().stream().noneMatch(NemconOkHttp.class::isInstance)
        ? client
            .newBuilder()
            .addInterceptor(new NemconOkHttp())
            .addNetworkInterceptor(NemconOkHttp::withoutRedirect)
            .build()
        : given;
  }

  /** OkHttp follows a redirect below its interceptors, and would take the ticket along. */
  private static Response withoutRedirect(Chain chain) throws IOException {
    var response = chain.proceed(chain.request());
    return response.isRedirect() && chain.request().header(Call.TICKET_HEADER) != null
        ? response.newBuilder().removeHeader("Location").build()
        : response;
  }

  @Override
  public Response intercept(Chain chain) throws IOException {
    var request = chain.request();
    // Feign, or another client above this one, has seen the call.
    if (Call.isSending()) {
      return chain.proceed(request);
    }
    try {
      var call =
          Call.begin(
              Scope.current(), request::header, request.method(), List.of(request.url().uri()));
      return call == null ? chain.proceed(request) : call.sendBy(new Sender(chain));
    } catch (NemconException refusal) {
      // OkHttp gives a callback no other kind of exception.
      throw new IOException(refusal.getMessage(), refusal);
    }
  }

  private record Sender(Chain chain) implements Call.Client<Response> {
    @Override
    public Response send(Map<String, String> headers) throws IOException {
      return proceed(chain.request().newBuilder(), headers);
    }

    @Override
    public Call.Head probe(Map<String, String> headers) throws IOException {
      var probe = chain.request().newBuilder().head();
      chain.request().headers().names().stream()
          .filter(Call::isOfBody)
          .forEach(probe::removeHeader);
      try (var response = proceed(probe, headers)) {
        return headOf(response);
      }
    }

    @Override
    public Call.Head headOf(Response response) {
      return new Call.Head(response.code(), response::header);
    }

    private Response proceed(Request.Builder request, Map<String, String> headers)
        throws IOException {
      headers.forEach(request::header);
      return chain.proceed(request.build());
    }
  }
}
