package shop;

import org.apache.seata.core.context.RootContext;
import org.apache.seata.spring.annotation.GlobalTransactional;
import org.springframework.http.HttpHeaders;
import org.springframework.stereotype.Component;

/**
 * Begins Seata's transaction, and sends its id in the header that Seata's starter reads in the
 * called service.
 */
@Component
public class OnSeata implements Shop.Coordination {
  @Override
  @GlobalTransactional
  public void run(Runnable order) {
    order.run();
  }

  @Override
  public void addTo(HttpHeaders headers) {
    headers.set(RootContext.KEY_XID, RootContext.getXID());
  }
}
