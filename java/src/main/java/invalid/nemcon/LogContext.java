package invalid.nemcon;

import java.util.Map;
import java.util.Objects;
import org.slf4j.MDC;

/** SLF4J's diagnostic context, in an application that has that library. */
final class LogContext {
  private static final boolean HAS_SLF4J = Reflection.isPresent("org.slf4j.MDC");
  private static final String TRANSACTION = "nemcon.transaction";

  private LogContext() {}

  /** Takes null to remove the id. Returns the former one. */
  static String setTransaction(String id) {
    if (!HAS_SLF4J) {
      return null;
    }
    var former = MDC.get(TRANSACTION);
    if (id == null) {
      MDC.remove(TRANSACTION);
    } else {
      MDC.put(TRANSACTION, id);
    }
    return former;
  }

  /** Returns work that runs with this thread's present context. */
  static Runnable carry(Runnable work) {
    if (!HAS_SLF4J) {
      return work;
    }
    var present = copy();
    return () -> {
      var outer = copy();
      MDC.setContextMap(present);
      try {
        work.run();
      } finally {
        MDC.setContextMap(outer);
      }
    };
  }

  private static Map<String, String> copy() {
    return Objects.requireNonNullElse(MDC.getCopyOfContextMap(), Map.of());
  }
}
