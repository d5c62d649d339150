package invalid.nemcon;

import java.net.URI;
import java.util.Objects;
import java.util.Set;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpMethod;

/** The rules for a request's calls, which are the same for all HTTP clients. */
final class Calls {
  private static final Set<String> LOOPBACK = Set.of("127.0.0.1", "localhost", "[::1]");

  private Calls() {}

  /** A call to which the application has given the context none is meant to commit alone. */
  static Scope scopeOf(Scope current, HttpHeaders call) {
    return Scope.OUTSIDE.context().equals(call.getFirst(Scope.CONTEXT_HEADER))
        ? Scope.OUTSIDE
        : current;
  }

  static void noteCall(Scope scope, HttpMethod method, URI target) {
    var part = scope.part();
    if (part == null || Middleware.SAFE_METHODS.contains(method.name())) {
      return;
    }
    // The sidecar takes calls to other services on loopback.
    var isLoopback = target.getHost() != null && LOOPBACK.contains(target.getHost());
    if (isLoopback) {
      part.noteCall();
    }
    if (!isLoopback || !part.isCallPort(target.getPort())) {
      // The path and the user may be secrets.
      var address = Objects.toString(target.getRawAuthority(), "").replaceFirst(".*@", "");
      part.noteLasting(method.name() + " " + target.getScheme() + "://" + address);
    }
  }

  /** A refused call fails the request, even if the handler ignores the response. */
  static void noteResponse(Scope scope, HttpHeaders response) {
    var failure = response.getFirst(Failure.HEADER);
    if (scope.part() != null && failure != null) {
      scope.part().fail(new Failure(500, failure));
    }
  }
}
