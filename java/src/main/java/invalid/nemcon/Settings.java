package invalid.nemcon;

import java.net.URI;
import java.util.List;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.core.env.Environment;

/**
 * The properties that begin with {@code nemcon}.
 *
 * @param dataSource the name of the bean that joins
 * @param independentDataSources the names of the beans whose writes may commit alone
 * @param guard whether a write that may lose an update is a conflict
 * @param oneSnapshot whether a request above read committed may read its snapshot after an INSERT
 * @param plain the prefixes of the routes that take a write which says nothing of a transaction
 * @param participant that of the application's database, or empty
 */
record Settings(
    String dataSource,
    List<String> independentDataSources,
    boolean guard,
    boolean oneSnapshot,
    List<String> plain,
    String participant,
    Services services,
    Server server) {
  static Settings of(Environment environment) {
    var binder = Binder.get(environment);
    var urls = list(binder, "url").stream().map(Settings::checkedUrl).toList();
    return new Settings(
        binder.bind("nemcon.data-source", String.class).orElse("dataSource"),
        list(binder, "independent-data-sources"),
        binder.bind("nemcon.guard", Boolean.class).orElse(true),
        binder.bind("nemcon.one-snapshot", Boolean.class).orElse(false),
        list(binder, "plain"),
        text(binder, "participant"),
        Services.of(list(binder, "services"), list(binder, "no-probe")),
        new Server(urls, Credentials.of(name -> text(binder, name), urls)));
  }

  boolean isOpen(String path) {
    return plain.isEmpty() ? !participant.isEmpty() : plain.stream().anyMatch(path::startsWith);
  }

  private static String text(Binder binder, String name) {
    return binder.bind("nemcon." + name, String.class).orElse("");
  }

  private static List<String> list(Binder binder, String name) {
    return binder.bind("nemcon." + name, Bindable.listOf(String.class)).orElse(List.of());
  }

  private static URI checkedUrl(String text) {
    if (!text.matches("https?://[^/\\s]+/?") || URI.create(text).getHost() == null) {
      throw new IllegalStateException(
          "nemcon.url, or NEMCON_URL, has "
              + text
              + ". Set it to the address of nemcon serve or a sidecar, such as"
              + " http://127.0.0.1:7410.");
    }
    return URI.create(text);
  }
}
