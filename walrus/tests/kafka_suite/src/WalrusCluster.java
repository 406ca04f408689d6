package walrus.suite;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentSkipListMap;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.utils.Utils;

/** The walrusd processes of one test. */
final class WalrusCluster {
    /** The running test method, which names the directory of the server logs. */
    static final ThreadLocal<String> TEST_NAME = new InheritableThreadLocal<>();
    private static final Map<String, WalrusCluster> CLUSTERS = new HashMap<>();

    final Path data;
    final Path logs;
    /** The keys are the ids that the test uses. */
    final Map<Integer, WalrusBroker> brokers = new ConcurrentSkipListMap<>();
    private WalrusBroker first;
    private Admin admin;

    private WalrusCluster() throws IOException {
        data = Files.createTempDirectory("walrus");
        var parent = Files.createDirectories(Path.of("brokers"));
        logs = Files.createTempDirectory(parent, TEST_NAME.get() + "-");
    }

    static synchronized WalrusCluster of(SharedServer server) throws IOException {
        if (!CLUSTERS.containsKey(server.clusterId()))
            CLUSTERS.put(server.clusterId(), new WalrusCluster());
        return CLUSTERS.get(server.clusterId());
    }

    WalrusBroker broker(KafkaConfig config) {
        return brokers.computeIfAbsent(config.nodeId(), id -> new WalrusBroker(this, id));
    }

    WalrusBroker anyRunningBroker() {
        return brokers.values().stream().filter(WalrusBroker::isRunning).findFirst().orElse(first);
    }

    /** The first broker creates the cluster, and the others join one at a time. */
    synchronized void start(KafkaConfig config) throws Exception {
        var broker = broker(config);
        if (first == null) first = broker;
        if (!broker.isRunning()) broker.start(config, first);
    }

    /** Returns the client of a super user. */
    synchronized Admin admin() {
        var address = "localhost:" + first.fixtureRelay().port;
        if (admin == null) admin = Admin.create(Map.of("bootstrap.servers", address));
        return admin;
    }

    synchronized void destroy() throws Exception {
        if (admin != null) admin.close(Duration.ZERO);
        for (var broker : brokers.values()) broker.stop(false);
        Utils.delete(data.toFile());
    }
}
