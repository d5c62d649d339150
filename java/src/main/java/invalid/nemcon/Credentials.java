package invalid.nemcon;

import java.io.IOException;
import java.net.URI;
import java.security.GeneralSecurityException;
import java.security.KeyException;
import java.security.Signature;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import org.springframework.boot.io.ApplicationResourceLoader;
import org.springframework.boot.ssl.SslBundle;
import org.springframework.boot.ssl.pem.PemSslStore;
import org.springframework.boot.ssl.pem.PemSslStoreBundle;
import org.springframework.boot.ssl.pem.PemSslStoreDetails;
import org.springframework.core.io.ResourceLoader;

/** What identifies the application at nemcon: three PEM files, and a token. Each may be empty. */
record Credentials(String authority, String certificate, String key, String token) {
  private static final ResourceLoader FILES = ApplicationResourceLoader.get();
  private static final Map<String, String> SIGNATURES =
      Map.of("EC", "SHA256withECDSA", "RSA", "SHA256withRSA", "EdDSA", "EdDSA");

  /** Takes what returns a property of nemcon. */
  static Credentials of(UnaryOperator<String> property, List<URI> urls) {
    var own =
        new Credentials(
            property.apply("tls.authority"),
            property.apply("tls.certificate"),
            property.apply("tls.key"),
            property.apply("caller-token"));
    if (own.certificate.isEmpty() != own.key.isEmpty()
        || (own.authority.isEmpty() && !own.key.isEmpty())) {
      throw new IllegalStateException(
          "Set nemcon.tls.authority, and with it both nemcon.tls.certificate and nemcon.tls.key, or"
              + " neither.");
    }
    var mayBeRead = !own.token.isEmpty() && !property.apply("plaintext").equals("allowed");
    for (var url : urls) {
      if (mayBeRead && url.getScheme().equals("http") && !Call.isLoopback(url)) {
        throw new IllegalStateException(
            "Others could read the token on its way to "
                + url
                + ". Use an https address, or set nemcon.plaintext=allowed behind a service mesh.");
      }
    }
    own.sslContext();
    return own;
  }

  /** Reads the files. Returns null if the system's authorities count. */
  SSLContext sslContext() {
    if (authority.isEmpty()) {
      return null;
    }
    try {
      var own =
          key.isEmpty()
              ? null
              : PemSslStore.load(
                  PemSslStoreDetails.forCertificate(certificate).withPrivateKey(key));
      if (own != null && !isPair(own)) {
        throw new KeyException("The key belongs to another certificate.");
      }
      var trusted = PemSslStore.load(PemSslStoreDetails.forCertificate(authority));
      return SslBundle.of(new PemSslStoreBundle(own, trusted)).createSslContext();
    } catch (GeneralSecurityException | RuntimeException error) {
      var files = String.join(" ", authority, certificate, key).strip();
      throw new IllegalStateException("The files of nemcon.tls can't be used: " + files, error);
    }
  }

  /** Returns what changes when one of the files is replaced. */
  List<Long> versions() {
    return Stream.of(authority, certificate, key)
        .filter(file -> !file.isEmpty())
        .map(Credentials::versionOf)
        .toList();
  }

  private static long versionOf(String file) {
    try {
      return FILES.getResource(file).lastModified();
    } catch (IOException missing) {
      return 0;
    }
  }

  /** Java would take a key with any certificate, and only the server would refuse the two. */
  private static boolean isPair(PemSslStore own) throws GeneralSecurityException {
    var algorithm = SIGNATURES.get(own.privateKey().getAlgorithm());
    if (algorithm == null) {
      return true;
    }
    var signature = Signature.getInstance(algorithm);
    signature.initSign(own.privateKey());
    var signed = signature.sign();
    signature.initVerify(own.certificates().getFirst().getPublicKey());
    return signature.verify(signed);
  }

  @Override
  public String toString() {
    return certificate;
  }
}
