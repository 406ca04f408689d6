import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RecordTooLargeException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Passes the harness's records to a KafkaProducer, and returns their delivery reports. */
final class HostedProducer {
    private static final long FAIL_FAST_NS = 1_000_000_000;

    private final Thread owner = Thread.currentThread();
    // When send() has waited for max.block.ms in vain, the records that queued up meanwhile fail
    // with the same error. Each would otherwise wait as long again. Only the owner uses these.
    private Exception blocked;
    private long blockedAtNs;
    private boolean isTransactional;
    private final Link link;
    private final List<String> topics;
    // Both fields are guarded by this object's monitor.
    private Link.Frame reports = new Link.Frame();
    private boolean isClosed;

    HostedProducer(Link link, List<String> topics) {
        this.link = link;
        this.topics = topics;
    }

    /** Serves the connection until it ends. */
    void run(Map<String, Object> properties) throws IOException {
        KafkaProducer<byte[], byte[]> producer = new KafkaProducer<>(
                properties, new ByteArraySerializer(), new ByteArraySerializer());
        try {
            topics.forEach(producer::partitionsFor);
            isTransactional = properties.containsKey("transactional.id");
            if (isTransactional) {
                producer.initTransactions();
            }
            Link.Frame response = new Link.Frame();
            link.send(response);
            new Thread(this::sendReports, "reports").start();
            while (true) {
                ByteBuffer records = link.receive();
                while (records.hasRemaining()) {
                    byte type = records.get();
                    if (type == 'S') {
                        produce(producer, records);
                    } else if (type == 'O') {
                        sendOffsets(producer, records);
                    } else if (type == 'B') {
                        producer.beginTransaction();
                    } else {
                        reportTransaction(endTransaction(producer, type == 'T'));
                    }
                }
                link.send(response.type('N'));
            }
        } finally {
            producer.close(Duration.ZERO);
            stopReports();
        }
    }

    private void produce(KafkaProducer<byte[], byte[]> producer, ByteBuffer message) {
        long id = message.getLong();
        String topic = topics.get(message.getInt());
        int partition = message.getInt();
        long timestamp = message.getLong();
        byte[] key = Link.bytes(message);
        ProducerRecord<byte[], byte[]> record = new ProducerRecord<>(
                topic, partition < 0 ? null : partition, timestamp == 0 ? null : timestamp,
                key.length == 0 ? null : key, Link.bytes(message));
        byte[] stamp = Link.bytes(message);
        if (stamp.length > 0) {
            record.headers().add(ClientHost.STAMP_HEADER, stamp);
        }
        if (blocked != null && System.nanoTime() - blockedAtNs < FAIL_FAST_NS) {
            report(id, null, blocked);
            return;
        }
        try {
            producer.send(record, (metadata, error) -> {
                if (error instanceof TimeoutException && Thread.currentThread() == owner) {
                    blocked = error;
                    blockedAtNs = System.nanoTime();
                }
                report(id, metadata, error);
            });
        } catch (KafkaException error) {
            // After one record of a transaction has failed, the client rejects the others.
            if (!isTransactional) {
                throw error;
            }
            report(id, null, error);
        }
    }

    private void sendOffsets(KafkaProducer<?, ?> producer, ByteBuffer message) {
        ConsumerGroupMetadata group = HostedConsumer.GROUP_METADATA.get(Link.text(message));
        Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
        for (int left = message.getInt(); left > 0; left--) {
            offsets.put(new TopicPartition(topics.get(message.getInt()), message.getInt()),
                    new OffsetAndMetadata(message.getLong()));
        }
        producer.sendOffsetsToTransaction(offsets, group);
    }

    /** Returns why the commit failed, or null. Throws if the transaction cannot be aborted. */
    private static KafkaException endTransaction(KafkaProducer<?, ?> producer, boolean commits) {
        KafkaException failure = null;
        try {
            if (commits) {
                producer.commitTransaction();
                return null;
            }
        } catch (TimeoutException error) {
            throw error; // The client cannot abort a transaction whose commit is pending.
        } catch (KafkaException error) {
            failure = error;
        }
        producer.abortTransaction();
        return failure;
    }

    private synchronized void reportTransaction(Exception error) {
        notifyAll();
        if (error == null) {
            reports.type('T').int32(0);
        } else {
            reports.type('T').reason(error);
        }
    }

    private synchronized void report(long id, RecordMetadata metadata, Exception error) {
        if (reports.isEmpty()) {
            notifyAll();
        }
        if (error == null) {
            reports.type('D').int64(id).int32(metadata.partition()).int64(metadata.offset());
            return;
        }
        // After any other error, an earlier attempt may have stored the record.
        boolean isDefinite = error instanceof RecordTooLargeException
                || error instanceof TopicAuthorizationException;
        reports.type(isDefinite ? 'F' : 'U').int64(id).reason(error);
    }

    private synchronized void stopReports() {
        isClosed = true;
        notifyAll();
    }

    /** Waits for reports and exchanges them for an empty frame. Returns null after the end. */
    private synchronized Link.Frame takeReports(Link.Frame empty) throws InterruptedException {
        while (reports.isEmpty() && !isClosed) {
            wait();
        }
        Link.Frame full = reports;
        reports = empty;
        return isClosed ? null : full;
    }

    /** Runs on its own thread, so that the producer's network thread makes no extra system call. */
    private void sendReports() {
        try {
            for (Link.Frame frame = new Link.Frame(); (frame = takeReports(frame)) != null; ) {
                link.send(frame);
            }
        } catch (IOException | InterruptedException closed) {
            // The harness counts the records without a report as having an unknown outcome.
        }
    }
}
