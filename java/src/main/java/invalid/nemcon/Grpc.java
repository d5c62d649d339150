package invalid.nemcon;

import io.grpc.Metadata;
import io.grpc.Status;
import java.util.Map;
import java.util.function.UnaryOperator;

/** Translates between gRPC and HTTP, so that the calls of both have the same rules. */
final class Grpc {
  private Grpc() {}

  /** Follows google.rpc.Code, except that a cancelled call has no answer, and so has failed. */
  static int statusOf(Status status) {
    return switch (status.getCode()) {
      case OK -> 200;
      case INVALID_ARGUMENT, FAILED_PRECONDITION, OUT_OF_RANGE -> 400;
      case UNAUTHENTICATED -> 401;
      case PERMISSION_DENIED -> 403;
      case NOT_FOUND -> 404;
      case ALREADY_EXISTS, ABORTED -> 409;
      case RESOURCE_EXHAUSTED -> 429;
      case UNIMPLEMENTED -> 501;
      case UNAVAILABLE -> 503;
      case DEADLINE_EXCEEDED -> 504;
      default -> 500;
    };
  }

  static UnaryOperator<String> headersOf(Metadata metadata) {
    return name -> metadata.get(keyOf(name));
  }

  /** Returns a copy of the metadata in which these entries replace any of the same names. */
  static Metadata with(Metadata metadata, Map<String, String> entries) {
    var copy = new Metadata();
    copy.merge(metadata);
    entries.forEach((name, value) -> {
      copy.discardAll(keyOf(name));
      copy.put(keyOf(name), value);
    });
    return copy;
  }

  static Metadata.Key<String> keyOf(String name) {
    return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
  }
}
