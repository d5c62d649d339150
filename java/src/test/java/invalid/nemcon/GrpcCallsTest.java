package invalid.nemcon;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class GrpcCallsTest {
  @ParameterizedTest
  @CsvSource({
    "bank:50051, grpc://bank:50051",
    "dns:bank:50051, grpc://bank:50051",
    "dns://10.0.0.2/bank:50051, grpc://bank:50051",
    "discovery:///bank_service, grpc://bank_service",
    "'static://one:1,[::1]:2/', grpc://one:1 grpc://[::1]:2",
    "in-process:///a name, grpc://a+name"
  })
  void namesAChannelByItsTargetWithoutTheScheme(String target, String origins) {
    assertEquals(List.of(origins.split(" ")), GrpcCalls.originsOf(target));
  }
}
