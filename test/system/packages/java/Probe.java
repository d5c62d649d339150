package invalid.nemcon;

import java.lang.reflect.*;
import java.util.*;
import java.util.stream.Stream;

/** Shows a test the inside of the package: `Probe sql TEXT…` or `Probe surface CLASS…`. */
final class Probe {
  public static void main(String[] arguments) throws ClassNotFoundException {
    for (var each : List.of(arguments).subList(1, arguments.length)) {
      if (arguments[0].equals("sql")) {
        printFacts(Sql.of(each));
      } else {
        printSurface(Class.forName("invalid.nemcon." + each));
      }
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

  private static void printSurface(Class<?> type) {
    // An application can't name a public class within a class that it can't name.
    for (Class<?> each = type; each != null; each = each.getEnclosingClass()) {
      if (!isOffered(each.getModifiers())) {
        return;
      }
    }
    System.out.println(type.toGenericString());
    Stream.of(type.getDeclaredConstructors(), type.getDeclaredMethods(), type.getDeclaredFields())
        .flatMap(Stream::<Member>of)
        .filter(member -> isOffered(member.getModifiers()))
        .forEach(System.out::println);
  }

  private static boolean isOffered(int modifiers) {
    return Modifier.isPublic(modifiers) || Modifier.isProtected(modifiers);
  }
}
