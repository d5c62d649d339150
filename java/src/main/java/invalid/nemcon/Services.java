package invalid.nemcon;

import java.net.URI;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;

/**
 * The services whose calls get tickets.
 *
 * @param participants by HOST:PORT, or by a host with any port
 * @param unprobed the participants whose services get no probe
 */
record Services(Map<String, String> participants, List<String> unprobed) {
  private static final Pattern ENTRY = Pattern.compile("(\\w+://)?([^/=]+)/?=(.+)");

  /** Takes entries such as stock:8001=stock. */
  static Services of(List<String> entries, List<String> unprobed) {
    var participants = new HashMap<String, String>();
    for (var entry : entries) {
      var parts = ENTRY.matcher(entry);
      if (!parts.matches()) {
        throw new IllegalStateException(
            "nemcon.services, or NEMCON_SERVICES, has "
                + entry
                + ". Give an origin, a host or a service's name without a path, and its"
                + " participant, as in stock-service=stock.");
      }
      var scheme = parts.group(1) == null ? "//" : parts.group(1);
      participants.put(placeOf(URI.create(scheme + parts.group(2))), parts.group(3));
    }
    return new Services(participants, unprobed);
  }

  /** Returns null for an address that is not a named service's. */
  String participantAt(URI address) {
    var place = placeOf(address);
    return participants.getOrDefault(place, participants.get(place.replaceFirst(":\\d+$", "")));
  }

  /** Counts only the entries that name a port. */
  String participantAtPort(URI address) {
    return participants.get(placeOf(address));
  }

  /** The user may be a secret. A name with an underscore is no host for a URI. */
  static String authorityOf(URI address) {
    return ("" + address.getRawAuthority()).replaceFirst(".*@", "");
  }

  private static String placeOf(URI address) {
    var place = authorityOf(address).toLowerCase(Locale.ROOT);
    if (address.getScheme() == null || place.matches(".*:\\d+")) {
      return place;
    }
    return place + (address.getScheme().equals("https") ? ":443" : ":80");
  }
}
