package invalid.nemcon;

import feign.Capability;
import feign.Client;
import feign.Request;
import feign.Response;
import java.io.IOException;
import java.net.URI;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Lets the calls of a Feign client join their transaction. Each {@code @FeignClient} has this
 * capability already, and a client from Feign's own builder needs it:
 *
 * <pre>{@code
 * Feign.builder().addCapability(new NemconFeign()).target(Stock.class, address);
 * }</pre>
 */
public final class NemconFeign implements Capability {
  /** Creates a capability, which any number of clients and threads can share. */
  public NemconFeign() {}

  @Override
  public Client enrich(Client client) {
    return (request, options) -> {
      // Feign allows characters in a path that a URI does not.
      var origin = request.url().replaceFirst("(//[^/?#]*).*", "$1");
      var path = request.url().substring(origin.length()).replaceFirst("[?#].*", "");
      var address = URI.create(origin + path.replaceAll("[^\\w/.~-]", "_"));
      var call =
          Call.begin(
              Scope.current(),
              name -> first(request.headers(), name),
              request.httpMethod().name(),
              addressesOf(request, address));
      return call == null
          ? client.execute(request, options)
          : call.sendBy(new Sender(client, request, options));
    };
  }

  /** A client with a url of its own is also known by its name. */
  private static List<URI> addressesOf(Request request, URI address) {
    var target = request.requestTemplate() == null ? null : request.requestTemplate().feignTarget();
    return target != null && target.name().matches("[\\w.-]+")
        ? List.of(URI.create("http://" + target.name() + address.getRawPath()), address)
        : List.of(address);
  }

  private record Sender(Client client, Request request, Request.Options options)
      implements Call.Client<Response> {
    @Override
    public Response send(Map<String, String> own) throws IOException {
      return execute(request.httpMethod(), headersWith(own), request.body());
    }

    @Override
    public Call.Head probe(Map<String, String> own) throws IOException {
      var headers = headersWith(own);
      headers.keySet().removeIf(Call::isOfBody);
      try (var response = execute(Request.HttpMethod.HEAD, headers, null)) {
        return headOf(response);
      }
    }

    @Override
    public Call.Head headOf(Response response) {
      return new Call.Head(response.status(), name -> first(response.headers(), name));
    }

    private Map<String, Collection<String>> headersWith(Map<String, String> own) {
      var headers = new TreeMap<String, Collection<String>>(String.CASE_INSENSITIVE_ORDER);
      headers.putAll(request.headers());
      own.forEach((name, value) -> headers.put(name, List.of(value)));
      return headers;
    }

    private Response execute(
        Request.HttpMethod method, Map<String, Collection<String>> headers, byte[] body)
        throws IOException {
      return client.execute(
          Request.create(
              method, request.url(), headers, body, request.charset(), request.requestTemplate()),
          new Request.Options(
              options.connectTimeout(),
              options.connectTimeoutUnit(),
              options.readTimeout(),
              options.readTimeoutUnit(),
              options.isFollowRedirects() && !Call.isSendingTicket()));
    }
  }

  private static String first(Map<String, Collection<String>> headers, String name) {
    return headers.entrySet().stream()
        .filter(header -> header.getKey().equalsIgnoreCase(name))
        .flatMap(header -> header.getValue().stream())
        .findFirst()
        .orElse(null);
  }
}
