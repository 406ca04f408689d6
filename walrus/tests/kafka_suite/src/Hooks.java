package walrus.suite;

import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import kafka.network.SocketServer;
import kafka.server.BrokerServer;
import kafka.server.SharedServer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.DescribeClientQuotasRequestData;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.common.metadata.PartitionRecord;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.common.metadata.TopicRecord;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.test.TestUtils;
import org.objenesis.ObjenesisStd;
import scala.Option;

/** The patched fixtures call these functions, which use only the Kafka protocol of walrusd. */
public final class Hooks {
    private static final long TIMEOUT_MS = 60_000;
    private static final Map<SocketServer, BrokerServer> OWNERS =
        Collections.synchronizedMap(new WeakHashMap<>());

    public static void start(BrokerServer server) throws Exception {
        WalrusCluster.of(server.sharedServer()).start(server.config());
    }

    public static void stop(BrokerServer server) throws Exception {
        broker(server).stop(true);
    }

    public static void destroy(Collection<BrokerServer> servers) throws Exception {
        for (var server : servers) WalrusCluster.of(server.sharedServer()).destroy();
    }

    public static boolean isRunning(BrokerServer server) throws IOException {
        return broker(server).isRunning();
    }

    public static BrokerState state(BrokerServer server) throws IOException {
        return isRunning(server) ? BrokerState.RUNNING : BrokerState.NOT_RUNNING;
    }

    public static int port(BrokerServer server, String listener) throws IOException {
        return broker(server).relays.get(listener).port;
    }

    public static String clusterId(SharedServer server) throws IOException {
        return WalrusCluster.of(server).anyRunningBroker().metadata().clusterId();
    }

    public static Properties offsetsTopicConfigs() {
        var configs = new Properties();
        configs.put("cleanup.policy", "compact");
        return configs;
    }

    /** Waits until each running broker lists all running brokers. */
    public static void awaitBrokers(Collection<BrokerServer> servers) throws Exception {
        var brokers = running(servers);
        for (var broker : brokers)
            TestUtils.waitForCondition(() -> broker.metadata().brokers().size() >= brokers.size(),
                TIMEOUT_MS, "a broker does not list all brokers");
    }

    /** Waits for the controller's metadata. A broker catches up before it lists quotas. */
    public static void catchUp(Collection<BrokerServer> servers) throws IOException {
        for (var broker : running(servers))
            broker.fixtureRelay().call(new DescribeClientQuotasRequestData(), 1);
    }

    public static void awaitDeletion(Collection<BrokerServer> servers, String topic)
            throws Exception {
        for (var broker : running(servers))
            TestUtils.waitForCondition(() -> broker.metadata().topics().find(topic) == null,
                TIMEOUT_MS, "topic " + topic + " was not deleted");
    }

    public static int awaitLeader(Collection<BrokerServer> servers, TopicPartition partition,
                                  Option<Integer> old, Option<Integer> expected) throws Exception {
        var leader = new AtomicInteger();
        TestUtils.waitForCondition(() -> {
            int id = metadataCache(servers.iterator().next())
                .getLeaderAndIsr(partition.topic(), partition.partition())
                .map(state -> state.leader()).orElse(-1);
            leader.set(id);
            return id >= 0 && !old.contains(id) && (expected.isEmpty() || expected.contains(id));
        }, TIMEOUT_MS, "partition " + partition + " did not get the expected leader");
        return leader.get();
    }

    /** Fills a metadata cache from a Metadata response, because tests wait on that cache. */
    public static KRaftMetadataCache metadataCache(BrokerServer server) throws IOException {
        var metadata = broker(server).metadata();
        var delta = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
        delta.replay(new FeatureLevelRecord().setName(MetadataVersion.FEATURE_NAME)
            .setFeatureLevel(MetadataVersion.LATEST_PRODUCTION.featureLevel()));
        WalrusCluster.of(server.sharedServer()).brokers.forEach((id, broker) -> {
            var registration = new RegisterBrokerRecord().setBrokerId(id)
                .setFenced(metadata.brokers().find(id) == null);
            broker.relays.forEach((name, relay) -> registration.endPoints().add(
                new RegisterBrokerRecord.BrokerEndpoint()
                    .setName(name).setHost("localhost").setPort(relay.port)));
            delta.replay(registration);
        });
        for (var topic : metadata.topics()) {
            delta.replay(new TopicRecord().setName(topic.name()).setTopicId(topic.topicId()));
            for (var each : topic.partitions())
                delta.replay(new PartitionRecord()
                    .setTopicId(topic.topicId()).setPartitionId(each.partitionIndex())
                    .setLeader(each.leaderId()).setLeaderEpoch(each.leaderEpoch())
                    .setReplicas(each.replicaNodes()).setIsr(each.isrNodes())
                    .setDirectories(
                        Collections.nCopies(each.replicaNodes().size(), Uuid.ZERO_UUID)));
        }
        int self = server.config().nodeId();
        var cache = new KRaftMetadataCache(self, () -> KRaftVersion.KRAFT_VERSION_0);
        cache.setImage(delta.apply(MetadataProvenance.EMPTY));
        return cache;
    }

    /** Returns an empty object. Tests ask it only for the ports and the config of its owner. */
    public static SocketServer socketServer(BrokerServer server) {
        var sockets = new ObjenesisStd().newInstance(SocketServer.class);
        OWNERS.put(sockets, server);
        return sockets;
    }

    public static BrokerServer owner(SocketServer sockets) {
        return OWNERS.get(sockets);
    }

    /** Returns a controller that can list the topic ids. */
    public static Controller controller(SharedServer server) {
        return proxy(Controller.class, (self, method, args) -> switch (method.getName()) {
            case "isActive" -> true;
            case "findAllTopicIds" -> {
                var ids = new HashMap<String, Uuid>();
                for (var topic : WalrusCluster.of(server).anyRunningBroker().metadata().topics())
                    ids.put(topic.name(), topic.topicId());
                yield CompletableFuture.completedFuture(ids);
            }
            default -> throw new NeedsInternals("Controller." + method.getName());
        });
    }

    /** Returns an authorizer that reads and changes the ACLs through the admin API. */
    @SuppressWarnings("unchecked")
    public static Option<Plugin<Authorizer>> authorizer(SharedServer server) throws IOException {
        var admin = WalrusCluster.of(server).admin();
        var authorizer = proxy(Authorizer.class, (self, method, args) -> switch (method.getName()) {
            case "acls" -> admin.describeAcls((AclBindingFilter) args[0]).values().get();
            case "createAcls" -> {
                admin.createAcls((List<AclBinding>) args[1]).all().get();
                yield resultForEach((List<?>) args[1], AclCreateResult.SUCCESS);
            }
            case "deleteAcls" -> {
                admin.deleteAcls((List<AclBindingFilter>) args[1]).all().get();
                yield resultForEach((List<?>) args[1], new AclDeleteResult(List.of()));
            }
            default -> throw new NeedsInternals("Authorizer." + method.getName());
        });
        return Option.apply(Plugin.wrapInstance(authorizer, null, "authorizer.class.name"));
    }

    private static List<?> resultForEach(List<?> items, Object result) {
        return Collections.nCopies(items.size(), CompletableFuture.completedFuture(result));
    }

    private static <T> T proxy(Class<T> type, InvocationHandler handler) {
        var interfaces = new Class<?>[] {type};
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), interfaces, handler));
    }

    private static WalrusBroker broker(BrokerServer server) throws IOException {
        return WalrusCluster.of(server.sharedServer()).broker(server.config());
    }

    private static List<WalrusBroker> running(Collection<BrokerServer> servers) throws IOException {
        var brokers = new ArrayList<WalrusBroker>();
        for (var server : servers)
            if (isRunning(server)) brokers.add(broker(server));
        return brokers;
    }
}
