package invalid.nemcon;

import java.net.URI;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.core.env.Environment;

/**
 * The properties that begin with {@code nemcon}.
 *
 * @param dataSource the name of the bean that joins
 * @param guard whether a write that may lose an update is a conflict
 * @param oneSnapshot whether a request above read committed may read its snapshot after an INSERT
 * @param url the sidecar's HTTP API, or null
 */
record Settings(String dataSource, boolean guard, boolean oneSnapshot, URI url) {
  static Settings of(Environment environment) {
    var binder = Binder.get(environment);
    var url = binder.bind("nemcon.url", URI.class).orElse(null);
    if (url != null && (!"http".equals(url.getScheme()) || url.getHost() == null)) {
      throw new IllegalStateException(
          "nemcon.url, or NEMCON_URL, is "
              + url
              + ". Set it to the sidecar's HTTP API, such as http://127.0.0.1:7400.");
    }
    return new Settings(
        binder.bind("nemcon.data-source", String.class).orElse("dataSource"),
        binder.bind("nemcon.guard", Boolean.class).orElse(true),
        binder.bind("nemcon.one-snapshot", Boolean.class).orElse(false),
        url);
  }
}
