package invalid.nemcon;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Runs a real nemcon for the tests of a class, and gives the application its address. Each test
 * begins without the keys, messages and locks of the earlier ones. It needs the command {@code
 * nemcon} on the PATH.
 *
 * <pre>
 * &#64;RegisterExtension
 * static final NemconExtension nemcon =
 *     new NemconExtension().withDatabase("orders", address).withStubs("stock");
 * </pre>
 */
public final class NemconExtension
    implements BeforeAllCallback, BeforeEachCallback, AfterAllCallback {
  /** Spring keeps an application from one class to the next, so all classes share the address. */
  private static final String ADDRESS = freeAddress();

  private final List<String> databases = new ArrayList<>();
  private final List<String> stubs = new ArrayList<>();
  private Process process;
  private boolean isUsed;

  /** That of the class which has started the process. Its nested classes call this object too. */
  private ExtensionContext owner;

  /** Creates an extension without participants, and sets the system property nemcon.url. */
  public NemconExtension() {
    System.setProperty("nemcon.url", "http://" + ADDRESS);
  }

  /**
   * {@return this extension, with a further participant}
   *
   * @param participant its name
   * @param address that of its test database, such as postgres://app@127.0.0.1/orders_test
   */
  public NemconExtension withDatabase(String participant, String address) {
    databases.add(participant + "=" + Objects.toString(address, ""));
    return this;
  }

  /**
   * {@return this extension, with further participants}
   *
   * @param participants those of callees that the test stubs, which get no probe and need not join
   */
  public NemconExtension withStubs(String... participants) {
    stubs.addAll(List.of(participants));
    return this;
  }

  @Override
  public void beforeAll(ExtensionContext context) throws IOException, InterruptedException {
    if (process != null) {
      return;
    }
    var command =
        Stream.of(
            "nemcon",
            "serve",
            "--test",
            "--json",
            "--parts=allowed",
            "--listen=" + ADDRESS,
            "--stubs=" + String.join(",", stubs));
    try {
      process = new ProcessBuilder(Stream.concat(command, databases.stream()).toList()).start();
    } catch (IOException error) {
      throw new IOException("Install the command nemcon, and put it on the PATH.", error);
    }
    owner = context;
    awaitFresh();
  }

  @Override
  public void beforeEach(ExtensionContext context) throws IOException, InterruptedException {
    if (process == null) {
      throw new IllegalStateException("The field with NemconExtension has to be static.");
    }
    if (isUsed) {
      process.outputWriter().write("reset\n");
      process.outputWriter().flush();
      awaitFresh();
    }
    isUsed = true;
  }

  @Override
  public void afterAll(ExtensionContext context) throws IOException, InterruptedException {
    if (context == owner) {
      stop();
    }
  }

  private void awaitFresh() throws IOException, InterruptedException {
    isUsed = false;
    var line = Objects.toString(process.inputReader().readLine(), "");
    if (!line.contains("\"ready\":true")) {
      var message = line.replaceAll("^.*?\"message\":\"|\"}}$", "").replace("\\\"", "\"");
      throw new IllegalStateException("nemcon has ended: " + message + stop());
    }
  }

  /** Returns what the process has complained of. */
  private String stop() throws IOException, InterruptedException {
    var ending = process;
    process = null;
    owner = null;
    ending.outputWriter().close();
    var complaints = ending.errorReader().lines().collect(Collectors.joining("\n"));
    ending.waitFor();
    return complaints;
  }

  private static String freeAddress() {
    try (var socket = new ServerSocket(0, 1, InetAddress.ofLiteral("127.0.0.1"))) {
      return "127.0.0.1:" + socket.getLocalPort();
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}
