package walrus.suite;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.TreeSet;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.utils.Utils;
import scala.jdk.javaapi.CollectionConverters;

/** One walrusd process, with flags that follow the Kafka properties of the test. */
final class WalrusBroker {
    /** The name of the listener and of the super user that only the fixtures use. */
    private static final String FIXTURE = "FIXTURE";
    private static final int JOIN_TIMED_OUT = 75;
    private static final int KILLED = 128 + 9;
    private static final Map<String, String> RENAMED_FLAGS = Map.of(
        "num.partitions", "default-partitions",
        "auto.create.topics.enable", "auto-create-topics",
        "broker.rack", "rack",
        "log.retention.check.interval.ms", "retention-check-interval-ms",
        "connections.max.idle.ms", "idle-timeout-ms");
    private static final Map<String, String> TOPIC_DEFAULTS = Map.of(
        "message.max.bytes", "max.message.bytes",
        "log.retention.ms", "retention.ms",
        "log.segment.bytes", "segment.bytes",
        "log.message.timestamp.type", "message.timestamp.type",
        "log.message.timestamp.after.max.ms", "message.timestamp.after.max.ms",
        "log.cleanup.policy", "cleanup.policy",
        "compression.type", "compression.type");
    private static List<String> helpWords;

    /** The keys are listener names. A relay keeps its ports when the broker restarts. */
    final Map<String, Relay> relays = new LinkedHashMap<>();
    private final WalrusCluster cluster;
    private final int id;
    private final Path log;
    private final int peerPort = Relay.newPort();
    private volatile Process process;

    WalrusBroker(WalrusCluster cluster, int idInTest) {
        this.cluster = cluster;
        id = BrokerIds.TO_WALRUS.shift(idInTest);
        log = cluster.logs.resolve(id + ".log");
    }

    boolean isRunning() {
        var current = process;
        return current != null && current.isAlive();
    }

    Relay fixtureRelay() {
        return relays.get(FIXTURE);
    }

    /** Returns the metadata of all topics. Another broker responds if this one has stopped. */
    MetadataResponseData metadata() throws IOException {
        var relay = (isRunning() ? this : cluster.anyRunningBroker()).fixtureRelay();
        return (MetadataResponseData) relay.call(new MetadataRequestData().setTopics(null), 12);
    }

    void start(KafkaConfig config, WalrusBroker first) throws Exception {
        var properties = new TreeMap<String, String>();
        config.originals().forEach((name, value) ->
            properties.put(name, value instanceof Class<?> type ? type.getName() : "" + value));
        if (relays.isEmpty()) createRelays(config, properties);
        var command = new ArrayList<>(List.of(System.getProperty("walrus.server"),
            "--node-id=" + id, "--data-dir=" + cluster.data, "--raft-port=" + peerPort,
            "--kafka-port=0", "--text-port=off", "--admin-port=off", "--loops=2",
            "--ring-size-bytes=8MiB", "--wal-file-bytes=8MiB", "--shutdown-timeout-ms=5000",
            "--broker-session-timeout-ms=9000",
            "--topic-default=default.replication.factor=" + config.defaultReplicationFactor(),
            "--topic-default=min.insync.replicas=" + config.getInt("min.insync.replicas")));
        if (first != this) command.add("--join=127.0.0.1:" + first.peerPort);
        command.addAll(translatedFlags(properties));
        command.addAll(listenerFlags(properties));
        // A restarted broker cannot become ready until the test has restarted a majority.
        long deadlineMs = System.currentTimeMillis() + (Files.exists(log) ? 5_000 : 90_000);
        process = new ProcessBuilder(command)
            .redirectError(ProcessBuilder.Redirect.appendTo(log.toFile())).start();
        for (var relay : relays.values()) relay.open();
        var readyLine = process.getInputStream();
        while (readyLine.available() == 0 && System.currentTimeMillis() < deadlineMs) {
            if (!process.isAlive())
                throw new IllegalStateException("walrusd did not start: " + Files.readString(log));
            Thread.sleep(20);
        }
    }

    /** Waits until the process has ended, and reports a crash to the runner. */
    synchronized void stop(boolean isGraceful) throws Exception {
        if (process == null) return;
        if (isGraceful) process.toHandle().destroy();
        else process.toHandle().destroyForcibly();
        int code = process.waitFor();
        process = null;
        for (var relay : relays.values()) relay.close();
        if (code != 0 && code != KILLED && code != JOIN_TIMED_OUT)
            SuiteRunner.reportCrash("walrusd exited with code " + code + "; see " + log);
    }

    private static boolean hasAuthorizer(Map<String, String> properties) {
        return !properties.getOrDefault("authorizer.class.name", "").isEmpty();
    }

    private void createRelays(KafkaConfig config, Map<String, String> properties) throws Exception {
        boolean hasAcls = hasAuthorizer(properties);
        var builder = properties.get("principal.builder.class");
        relays.put(FIXTURE, new Relay(hasAcls, hasAcls ? FIXTURE : null));
        for (var endpoint : CollectionConverters.asJava(config.dataPlaneListeners())) {
            boolean isPlaintext = endpoint.securityProtocol() == SecurityProtocol.PLAINTEXT;
            String user = null;
            if (hasAcls && isPlaintext && builder != null)
                user = Utils.newInstance(builder, KafkaPrincipalBuilder.class)
                    .build(new PlaintextAuthenticationContext(Relay.LOOPBACK, endpoint.listener()))
                    .getName();
            relays.put(endpoint.listener(), new Relay(user != null || !isPlaintext, user));
        }
    }

    /** Returns a flag for each property that walrusd has. The other properties are ignored. */
    private static List<String> translatedFlags(Map<String, String> properties) throws IOException {
        var flags = new ArrayList<String>();
        for (var name : properties.keySet()) {
            if (name.matches(".*(policy|storage.manager).class.name"))
                throw new NeedsInternals(name);
            if (name.equals("node.id") || name.equals("broker.session.timeout.ms")) continue;
            var value = properties.get(name);
            var flag = "--" + RENAMED_FLAGS.getOrDefault(name, name.replace('.', '-'));
            if (isFlag(flag)) flags.add(flag + "=" + value);
            if (TOPIC_DEFAULTS.containsKey(name))
                flags.add("--topic-default=" + TOPIC_DEFAULTS.get(name) + "=" + value);
        }
        return flags;
    }

    private static synchronized boolean isFlag(String word) throws IOException {
        if (helpWords == null) {
            var help = new ProcessBuilder(System.getProperty("walrus.server"), "--help").start();
            helpWords = List.of(new String(help.getInputStream().readAllBytes()).split("\\s+"));
        }
        return helpWords.contains(word);
    }

    private List<String> listenerFlags(Map<String, String> properties) throws IOException {
        var listeners = new StringJoiner(",", "--kafka-listeners=", "");
        var users = new TreeSet<>(Set.of("plain-admin", "plain-user1"));
        relays.forEach((name, relay) -> {
            listeners.add("%s=%s://127.0.0.1:%d=localhost:%d".formatted(
                name, relay.addsTls ? "SASL_SSL" : "PLAINTEXT", relay.brokerPort, relay.port));
            if (relay.user != null) users.add(relay.user);
        });
        var flags = new ArrayList<>(List.of(listeners.toString()));
        if (relays.values().stream().anyMatch(relay -> relay.addsTls)) {
            var lines = new ArrayList<String>();
            for (var user : users) lines.add(Credentials.userLine(user));
            flags.addAll(List.of("--client-tls=allowed", "--client-authentication=allowed",
                "--client-tls-cert=" + Credentials.CERTIFICATE,
                "--client-tls-key=" + Credentials.KEY,
                "--users-file=" + Files.write(cluster.data.resolve("users-" + id), lines)));
        }
        if (hasAuthorizer(properties)) {
            var file = cluster.data.resolve("acls-" + id);
            flags.add("--acl-file=" + Files.write(file, List.of("super " + FIXTURE)));
        }
        return flags;
    }
}
