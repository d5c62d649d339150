package invalid.nemcon;

import java.util.*;
import java.util.stream.Stream;

/** Shows a test what the package reads in each text of SQL: `Probe TEXT…`. */
final class Probe {
  public static void main(String[] texts) {
    for (var text : texts) {
      printFacts(Sql.of(text));
    }
  }

  private static void printFacts(Sql sql) {
    var tables = sql.tables();
    var lists =
        Stream.of(tables.reads(), tables.locks(), tables.writes(), tables.overwrites())
            .map(names -> String.join(",", new TreeSet<>(names)));
    System.out.println(
        String.join("|", lists.toList()) + "|" + Objects.toString(sql.unsupported(), ""));
  }
}
