package invalid.nemcon;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.sql.SQLException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class FailureTest {
  @ParameterizedTest
  @CsvSource({
    "40001, CONFLICT The request failed with 40001.",
    "23505, OPERATION_FAILED The request failed with 23505.",
    "08006, RESOURCE_FAILED The request has no connection to its database."
  })
  void namesTheStateOfAWrappedErrorAndNoRowData(String state, String text) {
    var error = new IllegalStateException(new SQLException("Key (card)=(4242)", state));
    assertEquals(text, Failure.of(error, Postgres::explain).text());
  }

  @Test
  void keepsATicketsSecretOutOfItsEvent() {
    var failure = Failure.of("CONFLICT", "id~" + "s".repeat(22) + " is used.");
    assertEquals(
        new RequestFailedEvent("CONFLICT", "id~... is used.", "id"), failure.toEvent("id"));
    assertEquals("", new Failure(500, "TIMEOUT").toEvent("id").detail());
  }

  @Test
  void keepsItsTextWithinOneShortHeader() {
    var header = Failure.of("CONFLICT", "a\r\nSet-Cookie: ä" + "x".repeat(400)).header();
    assertEquals("CONFLICT a??Set-Cookie: ?x", header.substring(0, 26));
    assertEquals(300, header.length());
  }
}
