package invalid.nemcon;

import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.context.SmartLifecycle;

/**
 * Runs the work that follows responses, and lets the application wait for it before its beans are
 * closed.
 */
final class LateWork implements SmartLifecycle {
  private static final Log LOG = LogFactory.getLog(LateWork.class);
  private static final int STOP_TIMEOUT_SECONDS = 10;

  /**
   * A stop reaches this phase when the web server has finished its requests, and before it
   * interrupts its threads.
   */
  private static final int PHASE = DEFAULT_PHASE - 1536;

  private final Set<CompletableFuture<Void>> unfinished = ConcurrentHashMap.newKeySet();
  private final Executor threads =
      Executors.newCachedThreadPool(Thread.ofPlatform().name("nemcon").daemon().factory());
  private volatile boolean isRunning;

  void runInAnotherThread(Runnable work) {
    threads.execute(counted(work));
  }

  @Override
  public void start() {
    isRunning = true;
  }

  @Override
  public void stop() {
    isRunning = false;
    try {
      CompletableFuture.allOf(unfinished.toArray(CompletableFuture<?>[]::new))
          .get(STOP_TIMEOUT_SECONDS, TimeUnit.SECONDS);
    } catch (ExecutionException | TimeoutException error) {
      LOG.error(
          "The application stops before the work that follows "
              + unfinished.size()
              + " decisions.");
    } catch (InterruptedException error) {
      Thread.currentThread().interrupt();
    }
  }

  @Override
  public boolean isRunning() {
    return isRunning;
  }

  @Override
  public int getPhase() {
    return PHASE;
  }

  /** A stop waits for the result from now on, until it has run. */
  Runnable counted(Runnable work) {
    var end = new CompletableFuture<Void>();
    unfinished.add(end);
    return () -> {
      try {
        Nemcon.outside(work);
      } finally {
        unfinished.remove(end);
        end.complete(null);
      }
    };
  }
}
