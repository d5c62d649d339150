package shop;

import invalid.nemcon.Atomic;
import org.springframework.stereotype.Component;

/** Begins nemcon's transaction. The starter adds the tickets to the calls. */
@Component
public class InCode implements Shop.Coordination {
  @Override
  @Atomic(attempts = 100)
  public void run(Runnable order) {
    order.run();
  }

  @Override
  @Atomic(key = "#key", attempts = 100)
  public void runOnce(String key, Runnable order) {
    order.run();
  }
}
