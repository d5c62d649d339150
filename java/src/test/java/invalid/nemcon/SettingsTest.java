package invalid.nemcon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.util.Arrays;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.StandardEnvironment;

class SettingsTest {
  /** Takes properties without their prefix, with spaces between them. */
  private static Settings settingsOf(String properties) {
    Map<String, Object> all =
        Arrays.stream(properties.split(" "))
            .map(each -> each.split("=", 2))
            .collect(Collectors.toMap(pair -> "nemcon." + pair[0], pair -> pair[1]));
    var environment = new StandardEnvironment();
    environment.getPropertySources().addFirst(new MapPropertySource("test", all));
    return Settings.of(environment);
  }

  @ParameterizedTest
  @CsvSource({
    "http://stock:8001/reserve, stock",
    "http://ann:secret@STOCK:8001/, stock",
    "http://stock:8002/,",
    "http://billing_service/pay, billing",
    "grpc://billing_service:50051/shop.Billing/Pay, billing",
    "https://bank.example/, bank",
    "https://bank.example:443/, bank",
    "http://bank.example/,"
  })
  void findsTheParticipantOfAnAddress(URI address, String participant) {
    var settings =
        settingsOf("services=stock:8001=stock,billing_service=billing,https://bank.example=bank");
    assertEquals(participant, settings.services().participantAt(address));
  }

  @ParameterizedTest
  @CsvSource({
    "url=127.0.0.1/nemcon, such as http://127.0.0.1:7410",
    "url=127.0.0.1:7410, such as http://127.0.0.1:7410",
    "services=stock/v1=stock, without a path",
    "services=stock, as in stock-service=stock",
    "tls.key=shop.key, both nemcon.tls.certificate and nemcon.tls.key",
    "tls.authority=lost.pem, lost.pem",
    "url=http://nemcon:7410 caller-token=a, Use an https address"
  })
  void refusesAWrongSettingWithItsRemedy(String properties, String remedy) {
    var error = assertThrows(IllegalStateException.class, () -> settingsOf(properties));
    assertTrue(error.getMessage().contains(remedy), error.getMessage());
  }
}
