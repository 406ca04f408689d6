import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.apache.kafka.clients.consumer.ConsumerInterceptor;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.header.Header;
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

    private static final String OWNER_PROPERTY = "walrus.hosted.consumer";

    private final Link link;
    private final boolean sendsDetails;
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
            Link link, List<String> topics, Map<String, Object> properties, boolean sendsDetails) {
        this.link = link;
        this.sendsDetails = sendsDetails;
        if (sendsDetails) {
            properties.put("interceptor.classes", CommitReporter.class.getName());
            properties.put(OWNER_PROPERTY, this);
        }
        topics.forEach(topic -> topicIndexes.put(topic, topicIndexes.size()));
        commitsManually = "false".equals(properties.get("enable.auto.commit"));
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
                reportCommits();
                link.send(events);
            }
        }
    }

    private void reportCommits() {
        while (!commits.isEmpty()) {
            commits.remove().forEach((partition, committed) -> events.type('O')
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
        Collection<TopicPartition> all = consumer.assignment();
        events.type('A').int32(all.size());
        for (TopicPartition partition : all) {
            events.int32(topicIndexes.get(partition.topic())).int32(partition.partition());
        }
    }
}
