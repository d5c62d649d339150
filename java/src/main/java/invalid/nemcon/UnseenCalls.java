package invalid.nemcon;

import java.io.IOException;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.SocketAddress;
import java.net.URI;
import java.util.List;

/**
 * Refuses a transaction's call to a named service by a client that adds no ticket. Java has no hook
 * for all clients, but they ask the default selector for a proxy: the JDK's before each request,
 * and OkHttp and any socket before each connection.
 */
final class UnseenCalls extends ProxySelector {
  private final ProxySelector next;

  private UnseenCalls(ProxySelector next) {
    this.next = next;
  }

  /** Has to precede the application's clients, which keep the selector that they find. */
  static synchronized void install() {
    var present = ProxySelector.getDefault();
    if (!(present instanceof UnseenCalls)) {
      ProxySelector.setDefault(new UnseenCalls(present == null ? ProxySelector.of(null) : present));
    }
  }

  @Override
  public List<Proxy> select(URI address) {
    var part = Scope.joinedPart();
    var participant = part == null ? null : participantAt(part.services(), address);
    if (participant != null && !part.run().isCalling(participant)) {
      throw part.refuseUnchecked(
          "A call to "
              + Services.authorityOf(address)
              + " would commit alone, since its client adds no ticket. Use a client from one of"
              + " Spring's builders, add NemconCalls or NemconOkHttp, or call within"
              + " Nemcon.outside.");
    }
    return next.select(address);
  }

  @Override
  public void connectFailed(URI address, SocketAddress proxy, IOException error) {
    next.connectFailed(address, proxy, error);
  }

  /** Another port of a service's host may be that of a database or a cache. */
  private static String participantAt(Services services, URI address) {
    return "socket".equals(address.getScheme())
        ? services.participantAtPort(address)
        : services.participantAt(address);
  }
}
