package invalid.nemcon;

import java.sql.SQLException;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

/** Prepares the part of a run that has begun its transaction, and learns the outcome. */
final class RunEnding {
  /** How much longer a commit is asked for. It outlasts a failover. */
  private static final long OUTCOME_PATIENCE_MS = 30_000;

  private final Part part;
  private final Map<String, Object> opened;
  private final Map<String, Object> report = new HashMap<>();

  /** The answer to a report that was sent beside the PREPARE, or null. */
  private CompletableFuture<Map<String, Object>> early;

  /** Takes the answer to the run's begin. */
  RunEnding(Part part, Map<String, Object> opened) {
    this.part = part;
    this.opened = opened;
  }

  /** Takes a field of the report that says how the work has ended. Null removes it. */
  void note(String field, Object value) {
    report.compute(field, (_, _) -> value);
  }

  /** Takes the status of the response that the work has returned, by which nemcon judges it. */
  void prepare(int status) {
    if (status >= 400) {
      report.put("response", Run.answer(status, _ -> null));
    }
    try {
      part.finish(status, status < 400 ? this::reportEarly : () -> {});
    } catch (SQLException error) {
      part.fail(error);
    }
  }

  /** Without nemcon's answer, it says what this process can know. */
  Map<String, Object> answer() {
    var mayCommit = early != null || (part.failure() == null && !report.containsKey("threw"));
    try {
      return early != null
          ? earlyAnswer()
          : part.run().end(part, report, mayCommit ? OUTCOME_PATIENCE_MS : 0);
    } catch (NemconException error) {
      return Map.of(
          "transaction",
          opened.get("transaction"),
          "outcome",
          mayCommit ? part.readOutcome().name().toLowerCase(Locale.ROOT) : "aborted",
          "reason",
          error.reason(),
          "detail",
          error.detail(),
          "isOwn",
          part.failure() == null);
    }
  }

  private void reportEarly() {
    if (Boolean.TRUE.equals(opened.get("mayOverlap"))) {
      report.put("isClosing", true);
      early = part.run().endEarly(part, report, OUTCOME_PATIENCE_MS);
    }
  }

  /** A failed PREPARE only explains an abort, since it may be its answer that was lost. */
  private Map<String, Object> earlyAnswer() {
    Map<String, Object> answer;
    try {
      answer = early.join();
    } catch (CompletionException error) {
      throw error.getCause() instanceof NemconException cause ? cause : error;
    }
    if (part.failure() == null || !"aborted".equals(answer.get("outcome"))) {
      return answer;
    }
    try {
      return part.run().end(part, report, 0);
    } catch (NemconException _) {
      return answer;
    }
  }
}
