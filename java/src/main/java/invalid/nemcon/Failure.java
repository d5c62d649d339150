package invalid.nemcon;

import java.sql.SQLException;
import java.util.function.Function;
import org.springframework.core.NestedExceptionUtils;

/**
 * Why a part has failed. The text is for the header Nemcon-Failure: a reason, and a detail without
 * row data.
 */
record Failure(int status, String text) {
  static final String HEADER = "Nemcon-Failure";
  static final Failure OUTAGE =
      of("RESOURCE_FAILED", "The request has no connection to its database.");

  private static final int MAX_HEADER_LENGTH = 300;

  static Failure of(String reason, String detail) {
    return new Failure(500, reason + " " + detail);
  }

  /** Takes what explains an error of the database. */
  static Failure of(Throwable error, Function<SQLException, Failure> ofDatabase) {
    for (var cause = error; cause != null; cause = cause.getCause()) {
      if (cause instanceof SQLException sql
          && (sql.getSQLState() != null || Postgres.isOutage(sql))) {
        return ofDatabase.apply(sql);
      }
    }
    var name = NestedExceptionUtils.getMostSpecificCause(error).getClass().getSimpleName();
    return of("OPERATION_FAILED", "The request failed with " + name + ".");
  }

  RequestFailedEvent toEvent(String transaction) {
    var fields = text.replaceAll("~[\\w-]{22}", "~...").split(" ", 2);
    return new RequestFailedEvent(fields[0], fields.length == 2 ? fields[1] : "", transaction);
  }

  String header() {
    var printable = text.replaceAll("[^ -~]", "?");
    return printable.substring(0, Math.min(printable.length(), MAX_HEADER_LENGTH));
  }
}
