package invalid.nemcon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.io.EOFException;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.springframework.web.util.DisconnectedClientHelper;

class NemconExceptionTest {
  @Test
  void springDoesNotTakeItForAClientThatHasLeft() {
    var lost = new IOException("No header has come.", new EOFException());
    var ofCause = new NemconException("COORDINATOR_UNREACHABLE", "It is down.", true, lost);
    var ofDetail = new NemconException("RESOURCE_FAILED", "Broken pipe");
    for (var each : List.of(ofCause, ofDetail)) {
      assertFalse(DisconnectedClientHelper.isClientDisconnectedException(each));
    }
    assertEquals(List.of(lost), List.of(ofCause.getCause().getSuppressed()));
  }
}
