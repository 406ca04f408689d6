// try BOOTSTRAP NAME: records of every kind, groups, seeking, administration, transactions.  All of
// it as the Kafka that this sarama assumes by default, and as the newest that it knows.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

var servers = strings.Split(os.Args[1], ",")
var start = time.Now().Add(-time.Minute).Truncate(time.Second)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func equal(got, expected any) {
	if !reflect.DeepEqual(got, expected) {
		panic(fmt.Errorf("got %.200v, expected %.200v", got, expected))
	}
}

// For what one node has taken and the others learn a moment later.
func untilEqual[T any](ask func() T, expected T) {
	for end := time.Now().Add(90 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if reflect.DeepEqual(ask(), expected) {
			return
		}
	}
	equal(ask(), expected)
}

// One attempt at one feature: a name for its topic and group, and what must be closed after it.
type trial struct {
	name    string
	version sarama.KafkaVersion
	admin   sarama.ClusterAdmin
	closers []io.Closer
}

func closed[T io.Closer](t *trial, client T) T {
	t.closers = append(t.closers, client)
	return client
}

// Its own patience, three times 100 ms, is shorter than a node's death and a take-over.
func (t *trial) config() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = t.version
	config.Net.MaxOpenRequests = 1
	config.Metadata.Retry.Max, config.Producer.Retry.Max, config.Admin.Retry.Max = 40, 100, 100
	config.Producer.Idempotent, config.Producer.RequiredAcks = true, sarama.WaitForAll
	config.Producer.Return.Successes, config.Producer.MaxMessageBytes = true, 1<<20
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Consumer.IsolationLevel, config.Consumer.Offsets.Initial = sarama.ReadCommitted, sarama.OffsetOldest
	config.Consumer.MaxWaitTime, config.Consumer.Group.Heartbeat.Interval = 100*time.Millisecond, 200*time.Millisecond
	config.Consumer.Offsets.AutoCommit.Interval = 100 * time.Millisecond
	return config
}

func (t *trial) create(partitions int32, configs map[string]*string) {
	t.admin = closed(t, must(sarama.NewClusterAdmin(servers, t.config())))
	detail := sarama.TopicDetail{NumPartitions: partitions, ReplicationFactor: int16(len(servers)), ConfigEntries: configs}
	check(t.admin.CreateTopic(t.name, &detail, false))
}

func (t *trial) producer(config *sarama.Config) sarama.SyncProducer {
	return closed(t, must(sarama.NewSyncProducer(servers, config)))
}

func send(producer sarama.SyncProducer, message *sarama.ProducerMessage) int64 {
	_, offset, err := producer.SendMessage(message)
	check(err)
	return offset
}

// Records with a second between them.
func (t *trial) fill(partition int32, count int) {
	producer := t.producer(t.config())
	for i := 0; i < count; i++ {
		send(producer, &sarama.ProducerMessage{Topic: t.name, Partition: partition,
			Value: sarama.StringEncoder("filled"), Timestamp: start.Add(time.Duration(i) * time.Second)})
	}
}

func (t *trial) reader(from int64) sarama.PartitionConsumer {
	consumer := closed(t, must(sarama.NewConsumer(servers, t.config())))
	return closed(t, must(consumer.ConsumePartition(t.name, 0, from)))
}

func next(reader sarama.PartitionConsumer) *sarama.ConsumerMessage {
	select {
	case message := <-reader.Messages():
		return message
	case <-time.After(90 * time.Second):
		panic(errors.New("no record came"))
	}
}

func (t *trial) committed(partitions ...int32) (offsets []int64) {
	answer := must(t.admin.ListConsumerGroupOffsets(t.name, map[string][]int32{t.name: partitions}))
	for _, partition := range partitions {
		if block := answer.GetBlock(t.name, partition); block != nil && block.Err == sarama.ErrNoError {
			offsets = append(offsets, block.Offset)
		}
	}
	return offsets
}

func (t *trial) group() *sarama.GroupDescription {
	return must(t.admin.DescribeConsumerGroups([]string{t.name}))[0]
}

// A member of the trial's group, which takes every record.
type member struct {
	sarama.ConsumerGroup
	mutex      sync.Mutex
	partitions int
	offsets    []int64
	failure    error
}

func (m *member) locked(change func()) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	change()
}

func (m *member) Setup(session sarama.ConsumerGroupSession) error {
	for _, partitions := range session.Claims() {
		m.locked(func() { m.partitions = len(partitions) })
	}
	return nil
}

func (m *member) Cleanup(sarama.ConsumerGroupSession) error {
	m.locked(func() { m.partitions = 0 })
	return nil
}

func (m *member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		m.locked(func() { m.offsets = append(m.offsets, message.Offset) })
		session.MarkMessage(message, "")
	}
	return nil
}

func (m *member) held() (partitions int) {
	m.locked(func() {
		check(m.failure)
		partitions = m.partitions
	})
	return partitions
}

func (t *trial) join() *member {
	m := &member{ConsumerGroup: closed(t, must(sarama.NewConsumerGroup(servers, t.name, t.config())))}
	go func() {
		var err error
		for err == nil {
			err = m.Consume(context.Background(), []string{t.name}, m)
		}
		m.locked(func() { m.failure = err })
	}()
	return m
}

func records(t *trial) {
	t.create(1, nil)
	var configs []*sarama.Config
	for codec := sarama.CompressionNone; codec <= sarama.CompressionZSTD; codec++ {
		config := t.config()
		config.Producer.Compression = codec
		if config.Validate() == nil { // No zstd as a Kafka before 2.1.
			configs = append(configs, config)
		}
	}
	for _, acks := range []sarama.RequiredAcks{sarama.WaitForAll, sarama.WaitForLocal, sarama.NoResponse} {
		config := t.config()
		config.Producer.Idempotent, config.Producer.RequiredAcks = false, acks
		configs = append(configs, config)
	}
	samples := [][2][]byte{{[]byte("key"), []byte("value")}, {[]byte("no value"), nil},
		{nil, []byte("no key")}, {[]byte("large"), make([]byte, 1_000_000)}}
	sent := map[int64][2][]byte{}
	header := sarama.RecordHeader{Key: []byte("name"), Value: []byte("é")}
	for _, config := range configs[:len(configs)-1] {
		producer := t.producer(config)
		for _, sample := range samples {
			sent[send(producer, &sarama.ProducerMessage{Topic: t.name, Key: sarama.ByteEncoder(sample[0]),
				Value: sarama.ByteEncoder(sample[1]), Headers: []sarama.RecordHeader{header}})] = sample
		}
	}
	reader := t.reader(sarama.OffsetOldest)
	for len(sent) > 0 {
		message := next(reader)
		if sample, ok := sent[message.Offset]; ok {
			equal([2][]byte{message.Key, message.Value}, sample)
			equal(message.Headers, []*sarama.RecordHeader{&header})
			delete(sent, message.Offset)
		}
	}
	// Nobody says whether these arrive.
	unanswered := t.producer(configs[len(configs)-1])
	untilEqual(func() string {
		send(unanswered, &sarama.ProducerMessage{Topic: t.name, Value: sarama.StringEncoder("unanswered")})
		if len(reader.Messages()) == 0 {
			return ""
		}
		return string(next(reader).Value)
	}, "unanswered")
}

func groups(t *trial) {
	t.create(2, nil)
	first, second := t.join(), t.join()
	untilEqual(func() [2]int { return [2]int{first.held(), second.held()} }, [2]int{1, 1})
	t.fill(0, 5)
	t.fill(1, 5)
	untilEqual(func() []int64 { first.held(); second.held(); return t.committed(0, 1) }, []int64{5, 5})
	untilEqual(func() int { return len(t.group().Members) }, 2)
	untilEqual(func() string { return must(t.admin.ListConsumerGroups())[t.name] }, "consumer")
	check(second.Close())
	untilEqual(first.held, 2)
	check(first.Close())

	t.fill(0, 1)
	again := t.join()
	untilEqual(func() []int64 { again.held(); return t.committed(0, 1) }, []int64{6, 5})
	check(again.Close())
	equal(again.offsets[0], int64(5))
	untilEqual(func() string { return t.group().State }, "Empty")
	if t.version.IsAtLeast(sarama.V2_4_0_0) {
		check(t.admin.DeleteConsumerGroupOffset(t.name, t.name, 0))
		untilEqual(func() []int64 { return t.committed(0, 1) }, []int64{-1, 5})
	}
	check(t.admin.DeleteConsumerGroup(t.name))
	untilEqual(func() []int64 { return t.committed(0, 1) }, []int64{-1, -1})
}

func seeking(t *trial) {
	t.create(1, nil)
	t.fill(0, 5)
	equal(next(t.reader(sarama.OffsetOldest)).Offset, int64(0))
	client := closed(t, must(sarama.NewClient(servers, t.config())))
	byTime := next(t.reader(must(client.GetOffset(t.name, 0, start.UnixMilli()+2500))))
	equal([]int64{byTime.Offset, byTime.Timestamp.UnixMilli()}, []int64{3, start.UnixMilli() + 3000})
	atEnd := t.reader(sarama.OffsetNewest)
	atEnd.Pause()
	t.fill(0, 1)
	atEnd.Resume()
	equal(next(atEnd).Offset, int64(5))
}

func topics(t *trial) {
	hours := []string{"3600000", "7200000", "10800000"}
	t.create(2, map[string]*string{"retention.ms": &hours[0]})
	t.fill(0, 5)
	retention := func() string {
		resource := sarama.ConfigResource{Type: sarama.TopicResource, Name: t.name, ConfigNames: []string{"retention.ms"}}
		return must(t.admin.DescribeConfig(resource))[0].Value
	}
	untilEqual(retention, hours[0])
	check(t.admin.AlterConfig(sarama.TopicResource, t.name, map[string]*string{"retention.ms": &hours[1]}, false))
	untilEqual(retention, hours[1])
	if t.version.IsAtLeast(sarama.V2_3_0_0) {
		set := map[string]sarama.IncrementalAlterConfigsEntry{"retention.ms": {Value: &hours[2]}}
		check(t.admin.IncrementalAlterConfig(sarama.TopicResource, t.name, set, false))
		untilEqual(retention, hours[2])
	}
	check(t.admin.DeleteRecords(t.name, map[int32]int64{0: 3}))
	equal(next(t.reader(sarama.OffsetOldest)).Offset, int64(3))
	check(t.admin.CreatePartitions(t.name, 3, nil, false))
	untilEqual(func() int { return len(must(t.admin.DescribeTopics([]string{t.name}))[0].Partitions) }, 3)
	untilEqual(func() int32 { return must(t.admin.ListTopics())[t.name].NumPartitions }, 3)
	check(t.admin.DeleteTopic(t.name))
	untilEqual(func() sarama.KError { return must(t.admin.DescribeTopics([]string{t.name}))[0].Err },
		sarama.ErrUnknownTopicOrPartition)
}

func transactions(t *trial) {
	t.create(1, nil)
	config := t.config()
	config.Producer.Transaction.ID = t.name
	producer := t.producer(config)
	for i, value := range []string{"abort", "commit", "abort"} {
		check(producer.BeginTxn())
		send(producer, &sarama.ProducerMessage{Topic: t.name, Value: sarama.StringEncoder(value)})
		check(producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{t.name: {{Offset: int64(i)}}}, t.name))
		check(map[string]func() error{"abort": producer.AbortTxn, "commit": producer.CommitTxn}[value]())
	}
	t.fill(0, 1)
	reader := t.reader(sarama.OffsetOldest)
	equal([]string{string(next(reader).Value), string(next(reader).Value)}, []string{"commit", "filled"})
	untilEqual(func() []int64 { return t.committed(0) }, []int64{1})
}

func (t *trial) run(feature func(*trial)) (failure error) {
	defer func() {
		if thrown := recover(); thrown != nil {
			failure = thrown.(error)
		}
		for i := len(t.closers) - 1; i >= 0; i-- {
			t.closers[i].Close()
		}
	}()
	feature(t)
	return nil
}

func isLostConnection(err error) bool {
	var lost *net.OpError
	return errors.As(err, &lost) || errors.Is(err, io.EOF) || errors.Is(err, sarama.ErrNotConnected)
}

// sarama hands a lost connection to its caller: that feature begins anew.  Any other error is the end.
func main() {
	features := map[string]func(*trial){"records": records, "groups": groups, "seeking": seeking,
		"topics": topics, "transactions": transactions}
	for _, version := range []sarama.KafkaVersion{sarama.DefaultVersion, sarama.MaxVersion} {
		for name, feature := range features {
			for attempt := 0; ; attempt++ {
				t := trial{name: fmt.Sprintf("%s-%s-%s-%d", os.Args[2], name, version, attempt), version: version}
				err := t.run(feature)
				if err == nil {
					break
				}
				if attempt == 2 || !isLostConnection(err) {
					log.Fatalf("%s: %v", t.name, err)
				}
				log.Printf("%s: %v: begun anew", t.name, err)
				time.Sleep(2 * time.Second)
			}
		}
	}
}
