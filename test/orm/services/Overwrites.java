package stock;

import java.util.Set;

/** Fails unless the recipe's guard covers just those statements among the arguments that follow a "true". */
class Overwrites {
  public static void main(String[] given) {
    for (var at = 0; at < given.length; at += 2) {
      var overwrites = NemconFilter.Sql.of(given[at + 1]).overwrites(Set.of("stock"));
      if (overwrites != Boolean.parseBoolean(given[at])) throw new AssertionError(given[at + 1]);
    }
  }
}
