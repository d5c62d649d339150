package invalid.nemcon;

import java.io.Serial;

/**
 * Says why a transaction has not committed, or why a call was not sent. Only after the reason
 * {@code OUTCOME_UNKNOWN} may the transaction have committed.
 */
public final class NemconException extends RuntimeException {
  @Serial private static final long serialVersionUID = 1;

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
    super(reason + " " + detail, cause);
    this.reason = reason;
    this.isRetryable = isRetryable;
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
