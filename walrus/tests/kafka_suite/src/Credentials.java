package walrus.suite;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.HashMap;
import java.util.Map;
import javax.net.SocketFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** The brokers' certificate, which scripts/kafka_suite.py creates, and the users' passwords. */
final class Credentials {
    static final Path CERTIFICATE = Path.of("cert.pem").toAbsolutePath();
    static final Path KEY = Path.of("key.pem").toAbsolutePath();

    private static final Map<String, String> USER_LINES = new HashMap<>();
    private static SocketFactory tls;

    /** Kafka's fixtures derive their passwords in the same way. */
    static String password(String user) {
        return user + "-secret";
    }

    /** Returns the user's line for walrusd's users file. */
    static synchronized String userLine(String user) throws IOException {
        if (!USER_LINES.containsKey(user)) {
            var cli = System.getProperty("walrus.cli");
            var process = new ProcessBuilder(cli, "users", "line", user).start();
            try (var input = process.getOutputStream()) {
                input.write((password(user) + "\n").getBytes());
            }
            USER_LINES.put(user, new String(process.getInputStream().readAllBytes()));
        }
        return USER_LINES.get(user);
    }

    static synchronized SocketFactory tls() throws Exception {
        if (tls != null) return tls;
        var store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        try (var pem = Files.newInputStream(CERTIFICATE)) {
            store.setCertificateEntry("broker",
                CertificateFactory.getInstance("X.509").generateCertificate(pem));
        }
        var trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        var context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        tls = context.getSocketFactory();
        return tls;
    }
}
