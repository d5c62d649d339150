package invalid.nemcon;

import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * At repeatable read all local transactions of a part share the snapshot that the first read has
 * taken. Without a ticket, each would have a new one.
 */
final class MySqlSnapshot {
  private static final String RERUN =
      "NEEDS_SERIALIZABLE The request would read an old snapshot through %s. Give the pool the"
          + " level read committed, or allow a second attempt, which is serializable.";

  private final boolean isKept;
  private final Set<String> listed;
  private boolean isTaken;

  /** Whether the local transaction of that read has ended. */
  private boolean isOld;

  private boolean hasLocked;

  /**
   * Takes what the part's ticket says.
   *
   * @param isKept whether the part runs at repeatable read
   * @param listed the lines of the ticket's column unsafe_tables
   */
  MySqlSnapshot(boolean isKept, Set<String> listed) {
    this.isKept = isKept;
    this.listed = listed;
  }

  void endLocalTransaction() {
    isOld = isKept && isTaken;
  }

  /** Whether the query would miss the writes of the last holder of one of the request's locks. */
  boolean needsSharedLocks(Sql sql) {
    return isOld && (hasLocked || !sql.tables().locks().isEmpty()) && sql.mySql().readsSnapshot();
  }

  /**
   * Notes a statement, also one that will fail, such as an INSERT that finds its key. Returns a
   * failure if only a run in which the server locks every read would see the newest rows.
   *
   * @param isAlone whether it is outside a local transaction, where each statement of a procedure
   *     would have a new snapshot
   */
  Optional<Failure> admit(Sql sql, boolean isAlone) {
    var hidden = hiddenIn(sql);
    var unreached = hidden;
    if (sql.mySql().locksOnlySomeTables()) {
      unreached = "a join with FOR UPDATE OF";
    } else if (hidden == null && needsSharedLocks(sql)) {
      unreached = sql.mySql().setOperator();
    }
    var tables = sql.tables();
    isTaken |= hidden != null || sql.mySql().mayTakeSnapshot();
    hasLocked |=
        hidden != null
            || sql.mySql().isCall()
            || !tables.writes().isEmpty()
            || !tables.locks().isEmpty();
    var isStale = isOld || (isKept && isAlone && sql.mySql().isCall());
    return Optional.ofNullable(isStale ? unreached : null)
        .map(through -> Failure.of("CONFLICT", RERUN.formatted(through)));
  }

  /**
   * Returns the name by which it may reach reads and locks that its text does not show, or null.
   */
  private String hiddenIn(Sql sql) {
    return firstListed("read ", sql.mySql().names())
        .or(() -> firstListed("call ", sql.mySql().calls()))
        .or(() -> firstListed("write ", sql.tables().writes().stream()))
        .orElse(null);
  }

  private Optional<String> firstListed(String use, Stream<String> names) {
    return names.filter(name -> listed.contains(use + name)).findFirst();
  }
}
