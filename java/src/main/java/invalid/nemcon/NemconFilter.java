package invalid.nemcon;

/**
 * Keeps the call of the copied file {@code NemconFilter.java}, so that its callers only need an
 * import.
 */
public final class NemconFilter {
  private NemconFilter() {}

  /** Does the same as {@link Nemcon#setRollbackOnly()}. */
  public static void setRollbackOnly() {
    Nemcon.setRollbackOnly();
  }
}
