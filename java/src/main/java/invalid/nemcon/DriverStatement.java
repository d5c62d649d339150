package invalid.nemcon;

/** The driver's statement behind one of the application. */
interface DriverStatement {
  /**
   * Makes a call that sends nothing.
   *
   * @param text the SQL among the call's arguments, or null
   */
  Object call(Invocation call, Sql text) throws Throwable;

  /**
   * Makes a call that sends the statement.
   *
   * @param text the SQL among the call's arguments, or null
   * @param isGuarded whether it may write back a value that the request has read. If another
   *     transaction holds that row, the value may stem from before that transaction's write.
   */
  Object execute(Invocation call, Sql text, boolean isGuarded) throws Throwable;
}
