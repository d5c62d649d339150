import java.net.InetAddress;

/**
 * Starts Seata's server, which has no authentication, and no setting for the address of its port.
 * So this makes the JDK take loopback for "every address".
 */
final class OnLoopback {
  public static void main(String[] arguments) throws ReflectiveOperationException {
    var ofAddresses = InetAddress.class.getDeclaredField("impl");
    ofAddresses.setAccessible(true);
    var addresses = ofAddresses.get(null);
    var everyAddress = addresses.getClass().getDeclaredField("anyLocalAddress");
    everyAddress.setAccessible(true);
    everyAddress.set(addresses, InetAddress.getLoopbackAddress());
    var server = Class.forName("io.seata.server.ServerApplication");
    server.getMethod("main", String[].class).invoke(null, (Object) arguments);
  }
}
