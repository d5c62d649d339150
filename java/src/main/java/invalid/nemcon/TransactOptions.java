package invalid.nemcon;

import java.time.Duration;
import java.util.Objects;

/**
 * The settings of one transaction. Begin with {@link #DEFAULTS}.
 *
 * @param key makes the transaction take effect once; null for none
 * @param keyAt the participant that stores the key; empty for the application's own
 * @param timeout the time for all runs together
 * @param protocol the commit protocol; empty for the coordinator's default
 * @param usesDatabase false if the work only calls other services
 * @param attempts how often the work may run
 * @param fingerprint describes the request that the key stands for; empty for none
 */
public record TransactOptions(
    String key,
    String keyAt,
    Duration timeout,
    String protocol,
    boolean usesDatabase,
    int attempts,
    String fingerprint) {
  static final long TIMEOUT_MS = 10_000;

  /** No key, one attempt, ten seconds, and the application's database if it has one. */
  public static final TransactOptions DEFAULTS =
      new TransactOptions(null, "", Duration.ofMillis(TIMEOUT_MS), "", true, 1, "");

  /**
   * {@return these options with an idempotency key}
   *
   * @param given the same text in each repeat of the work
   */
  public TransactOptions withKey(String given) {
    Objects.requireNonNull(given, "The key is null.");
    return new TransactOptions(
        given, keyAt, timeout, protocol, usesDatabase, attempts, fingerprint);
  }

  /**
   * {@return these options with a fingerprint, so that a repeat with another one fails}
   *
   * @param given describes the request that the key stands for, such as its body
   */
  public TransactOptions withFingerprint(String given) {
    Objects.requireNonNull(given, "The fingerprint is null.");
    return new TransactOptions(key, keyAt, timeout, protocol, usesDatabase, attempts, given);
  }

  /**
   * {@return these options with another home of the key}
   *
   * @param participant the one that stores the key
   */
  public TransactOptions withKeyAt(String participant) {
    return new TransactOptions(
        key, participant, timeout, protocol, usesDatabase, attempts, fingerprint);
  }

  /**
   * {@return these options with another timeout}
   *
   * @param given the time for all runs together
   */
  public TransactOptions withTimeout(Duration given) {
    return new TransactOptions(key, keyAt, given, protocol, usesDatabase, attempts, fingerprint);
  }

  /**
   * {@return these options with another commit protocol}
   *
   * @param name such as 3pc
   */
  public TransactOptions withProtocol(String name) {
    return new TransactOptions(key, keyAt, timeout, name, usesDatabase, attempts, fingerprint);
  }

  /**
   * {@return these options for work that can be repeated, as after a conflict}
   *
   * @param most how often it may run
   */
  public TransactOptions withAttempts(int most) {
    return new TransactOptions(key, keyAt, timeout, protocol, usesDatabase, most, fingerprint);
  }

  /** {@return these options for work that only calls other services} */
  public TransactOptions withoutDatabase() {
    return new TransactOptions(key, keyAt, timeout, protocol, false, attempts, fingerprint);
  }
}
