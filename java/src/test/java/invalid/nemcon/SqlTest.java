package invalid.nemcon;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.yaml.snakeyaml.Yaml;

class SqlTest {
  static Stream<Map<String, Object>> statementsOfTheContract() throws IOException {
    List<Map<String, Object>> all =
        new Yaml().load(Files.readString(Path.of("../test/contract/statements.yaml")));
    return all.stream().filter(each -> !each.containsKey("dialect"));
  }

  @ParameterizedTest
  @MethodSource("statementsOfTheContract")
  void findsTheTablesOfAStatement(Map<String, Object> expected) {
    var sql = Sql.of((String) expected.get("sql"));
    var tables = sql.tables();
    assertEquals(
        Stream.of("reads", "locks", "writes", "overwrites")
            .map(kind -> Set.copyOf((Collection<?>) expected.getOrDefault(kind, List.of())))
            .toList(),
        Stream.of(tables.reads(), tables.locks(), tables.writes(), tables.overwrites())
            .map(Set::copyOf)
            .toList());
    assertEquals(null, sql.unsupported());
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '`',
      textBlock =
          """
          SELECT 1; commit | COMMIT
          /* a */ ROLLBACK WORK | ROLLBACK
          PREPARE TRANSACTION 'a' | PREPARE TRANSACTION
          SET LOCAL app.tenant = 1 | SET LOCAL
          SELECT pg_catalog."set_config" (?, ?, true) | set_config
          SELECT pg_try_advisory_lock_shared(1) | pg_try_advisory_lock_shared
          SELECT 'a\\', a$b$; COMMIT | COMMIT
          """)
  void refusesACommandByName(String text, String name) {
    assertEquals(name, Sql.of(text).unsupported());
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "ROLLBACK WORK TO s",
        "SET LOCAL lock_timeout = 1",
        "SELECT pg_advisory_xact_lock(1), nemcon_notify.pg_notify('a', 'b')",
        "SELECT 1 /* /* */ ; COMMIT */ -- ; COMMIT",
        "SELECT E'\\'; COMMIT', $a$ $$; COMMIT $a$, \"a\"\"; COMMIT\"",
        "CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1; END",
        "SELECT ((('unclosed"
      })
  void refusesNoWordsInDataOrComments(String text) {
    assertEquals(null, Sql.of(text).unsupported());
  }

  @ParameterizedTest
  @ValueSource(strings = {"rev = rev + 1, __v = __v + 1", "prev = prev + 1"})
  void seesAnOverwriteBesideACounter(String counters) {
    var sql = Sql.of("UPDATE stock SET free = 1, " + counters);
    assertEquals(Set.of("stock"), Set.copyOf(sql.tables().overwrites()));
  }
}
