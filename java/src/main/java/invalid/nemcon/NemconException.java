package invalid.nemcon;

import java.io.IOException;
import java.io.Serial;
import java.util.regex.Pattern;
import org.springframework.core.NestedExceptionUtils;

/**
 * Says why a transaction has not committed, or why a call was not sent. Only after the reason
 * {@code OUTCOME_UNKNOWN} may the transaction have committed.
 */
public final class NemconException extends RuntimeException {
  @Serial private static final long serialVersionUID = 1;
  private static final Pattern DISCONNECT = Pattern.compile("(?i)broken pipe|connection reset");

  /** One of nemcon's stable reasons. */
  private final String reason;

  /** Whether the same work may succeed later. */
  private final boolean isRetryable;

  /** The id of the transaction, or null. */
  private String transaction;

  NemconException(String reason, String detail) {
    this(reason, detail, false, null);
  }

  NemconException(String reason, String detail, boolean isRetryable, Throwable cause) {
    super(reason + " " + detail, withoutDisconnect(detail, cause));
    this.reason = reason;
    this.isRetryable = isRetryable;
  }

  /**
   * By the last cause, Spring takes an exception for a client that has left, and then leaves the
   * status at 200.
   */
  private static Throwable withoutDisconnect(String detail, Throwable cause) {
    var last = cause == null ? null : NestedExceptionUtils.getMostSpecificCause(cause);
    if (!(last instanceof IOException) && !DISCONNECT.matcher(detail + " " + last).find()) {
      return cause;
    }
    var neutral = new IllegalStateException("A connection of the transaction has failed.");
    if (cause != null) {
      neutral.addSuppressed(cause);
    }
    return neutral;
  }

  /** {@return one of nemcon's stable reasons, such as CONFLICT or TIMEOUT} */
  public String reason() {
    return reason;
  }

  /** {@return whether the same work may succeed later} */
  public boolean isRetryable() {
    return isRetryable;
  }

  /** {@return the id by which an operator finds the transaction, or null if none has ended} */
  public String transaction() {
    return transaction;
  }

  NemconException of(String id) {
    transaction = id;
    return this;
  }

  String detail() {
    return getMessage().substring(reason.length() + 1);
  }
}
