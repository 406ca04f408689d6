import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerInterceptor;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.serialization.ByteBufferDeserializer;

/** Polls a KafkaConsumer at the harness's request, and reports records and rebalances. */
final class HostedConsumer implements ConsumerRebalanceListener {
    /** Reports successful commits. Automatic commits have no other callback. */
    public static final class CommitReporter implements ConsumerInterceptor<Object, Object> {
        private HostedConsumer owner;

        @Override
        public void configure(Map<String, ?> properties) {
            owner = (HostedConsumer) properties.get(OWNER_PROPERTY);
        }

        @Override
        public ConsumerRecords<Object, Object> onConsume(ConsumerRecords<Object, Object> records) {
            return records;
        }

        @Override
        public void onCommit(Map<TopicPartition, OffsetAndMetadata> offsets) {
            // The consumer's heartbeat thread calls this too, so it must not write to the frame.
            owner.commits.add(Map.copyOf(offsets));
        }

        @Override
        public void close() {}
    }

    /** The group metadata of each consumer at its last poll, by the consumer's token. */
    static final Map<String, ConsumerGroupMetadata> GROUP_METADATA = new ConcurrentHashMap<>();

    private static final String OWNER_PROPERTY = "walrus.hosted.consumer";

    private final Link link;
    private final boolean sendsDetails;
    private final boolean commitsInTransactions;
    private final String token = UUID.randomUUID().toString();
    private final Map<String, Integer> topicIndexes = new HashMap<>();
    private final KafkaConsumer<ByteBuffer, ByteBuffer> consumer;
    private final Link.Frame events = new Link.Frame();
    private final Queue<Map<TopicPartition, OffsetAndMetadata>> commits =
            new ConcurrentLinkedQueue<>();
    private final boolean commitsManually;
    private boolean hasUncommitted;
    private boolean isCommitting;
    private boolean isPaused;

    HostedConsumer(
            Link link, List<String> topics, Map<String, Object> properties, boolean sendsDetails,
            boolean commitsInTransactions) {
        this.link = link;
        this.sendsDetails = sendsDetails;
        this.commitsInTransactions = commitsInTransactions;
        if (sendsDetails) {
            properties.put("interceptor.classes", CommitReporter.class.getName());
            properties.put(OWNER_PROPERTY, this);
        }
        topics.forEach(topic -> topicIndexes.put(topic, topicIndexes.size()));
        commitsManually =
                !commitsInTransactions && "false".equals(properties.get("enable.auto.commit"));
        consumer = new KafkaConsumer<>(
                properties, new ByteBufferDeserializer(), new ByteBufferDeserializer());
    }

    /** Serves the connection until it ends, and then leaves the group. */
    void run() throws IOException {
        try (consumer) {
            consumer.subscribe(topicIndexes.keySet(), this);
            link.send(events);
            for (ByteBuffer request; (request = link.receive()).get() == 'L'; ) {
                Duration timeout = Duration.ofMillis(request.getInt());
                setPaused(request.getInt() != 0);
                poll(timeout);
                reportCommits(events);
                link.send(events);
            }
        } catch (IOException closed) {
            // Closing the consumer has committed its offsets once more.
            Link.Frame last = new Link.Frame();
            reportCommits(last);
            link.send(last);
        } finally {
            GROUP_METADATA.remove(token);
        }
    }

    private void reportCommits(Link.Frame frame) {
        while (!commits.isEmpty()) {
            commits.remove().forEach((partition, committed) -> frame.type('O')
                    .int32(topicIndexes.get(partition.topic()))
                    .int32(partition.partition())
                    .int64(committed.offset()));
        }
    }

    private void setPaused(boolean paused) {
        if (paused && !isPaused) {
            consumer.pause(consumer.assignment());
        } else if (!paused && isPaused) {
            consumer.resume(consumer.assignment());
        }
        isPaused = paused;
    }

    private void poll(Duration timeout) {
        ConsumerRecords<ByteBuffer, ByteBuffer> records = consumer.poll(timeout);
        if (commitsInTransactions) {
            GROUP_METADATA.put(token, consumer.groupMetadata());
        }
        for (ConsumerRecord<ByteBuffer, ByteBuffer> record : records) {
            Header stamp = record.headers().lastHeader(ClientHost.STAMP_HEADER);
            events.type('R')
                    .int32(topicIndexes.get(record.topic()))
                    .int32(record.partition())
                    .int64(record.offset())
                    .int32(Math.max(0, record.serializedKeySize())
                            + Math.max(0, record.serializedValueSize()))
                    .bytes(stamp == null || stamp.value() == null ? new byte[0] : stamp.value());
            if (sendsDetails) {
                events.bytes(record.value() == null ? ByteBuffer.allocate(0) : record.value());
                events.bytes(record.key() == null ? ByteBuffer.allocate(0) : record.key());
                events.int32(record.timestampType() == TimestampType.LOG_APPEND_TIME ? 1 : 0)
                        .int64(record.timestamp());
            }
        }
        hasUncommitted |= !records.isEmpty();
        if (commitsManually && hasUncommitted && !isCommitting) {
            hasUncommitted = false;
            isCommitting = true;
            // A failed commit needs no handling, because the next commit includes its offsets.
            consumer.commitAsync((offsets, error) -> isCommitting = false);
        }
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        events.type('V');
        if (commitsManually) {
            consumer.commitAsync();
        }
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        events.type('V');
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> added) {
        if (isPaused) {
            consumer.pause(added);
        }
        reportCommits(events);
        if (commitsInTransactions) {
            events.type('M').bytes(token.getBytes(StandardCharsets.UTF_8));
        }
        Collection<TopicPartition> all = consumer.assignment();
        events.type('A').int32(all.size());
        for (TopicPartition partition : all) {
            events.int32(topicIndexes.get(partition.topic())).int32(partition.partition());
        }
    }
}
