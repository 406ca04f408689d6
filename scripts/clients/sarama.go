// try BOOTSTRAP NAME: aborts one transaction and commits another; a group reads the second alone.
package main

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

// sarama leaves a lost connection to its caller.  Any other error ends the program, but for one
// that says what an earlier attempt has done.
func connected(attempt func() error, done error) {
	for err := attempt(); err != nil; {
		var lost *net.OpError
		if !errors.As(err, &lost) && !errors.Is(err, io.EOF) && !errors.Is(err, sarama.ErrNotConnected) {
			log.Panic(err)
		}
		time.Sleep(200 * time.Millisecond)
		if err = attempt(); errors.Is(err, done) {
			return
		}
	}
}

type reader struct{}

func (reader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (reader) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (reader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	if message, ok := <-claim.Messages(); ok {
		session.MarkMessage(message, "")
		session.Commit()
	}
	return nil
}

func main() {
	servers, name := strings.Split(os.Args[1], ","), os.Args[2]
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent, config.Producer.Return.Successes = true, true
	config.Producer.RequiredAcks, config.Producer.Transaction.ID = sarama.WaitForAll, name
	config.Consumer.IsolationLevel, config.Consumer.Offsets.Initial = sarama.ReadCommitted, sarama.OffsetOldest
	administer := func(call func(sarama.ClusterAdmin) error, done error) {
		connected(func() error {
			admin := must(sarama.NewClusterAdmin(servers, config))
			defer admin.Close()
			return call(admin)
		}, done)
	}
	administer(func(admin sarama.ClusterAdmin) error {
		return admin.CreateTopic(name, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: -1}, false)
	}, sarama.ErrTopicAlreadyExists)
	producer := must(sarama.NewSyncProducer(servers, config))
	last := &sarama.ProducerMessage{}
	for _, end := range []func() error{producer.AbortTxn, producer.CommitTxn} {
		must(0, producer.BeginTxn())
		last = &sarama.ProducerMessage{Topic: name, Value: sarama.StringEncoder("value")}
		must(0, producer.SendMessages([]*sarama.ProducerMessage{last}))
		must(0, end())
	}
	group := must(sarama.NewConsumerGroup(servers, name, config))
	next := int64(-1)
	for next < 0 {
		connected(func() error { return group.Consume(context.Background(), []string{name}, reader{}) }, nil)
		administer(func(admin sarama.ClusterAdmin) error {
			offsets, err := admin.ListConsumerGroupOffsets(name, map[string][]int32{name: {0}})
			if err == nil && offsets.Err != sarama.ErrNoError {
				err = offsets.Err
			}
			if err == nil {
				next = offsets.GetBlock(name, 0).Offset
			}
			return err
		}, nil)
	}
	if next != last.Offset+1 {
		log.Fatalf("the group read offset %d first, and not %d", next-1, last.Offset)
	}
	administer(func(admin sarama.ClusterAdmin) error { return admin.DeleteTopic(name) },
		sarama.ErrUnknownTopicOrPartition)
}
