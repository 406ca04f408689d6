// try BOOTSTRAP: aborts one transaction and commits another; a group reads the second alone.
package main

import (
	"context"
	"log"
	"os"
	"strings"

	"github.com/IBM/sarama"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

type reader struct{}

func (reader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (reader) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (reader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	session.MarkMessage(<-claim.Messages(), "")
	session.Commit()
	return nil
}

func main() {
	servers, name := strings.Split(os.Args[1], ","), "sarama-"+sarama.MaxVersion.String()
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent, config.Producer.Return.Successes = true, true
	config.Producer.RequiredAcks, config.Producer.Transaction.ID = sarama.WaitForAll, name
	config.Consumer.IsolationLevel, config.Consumer.Offsets.Initial = sarama.ReadCommitted, sarama.OffsetOldest
	admin := must(sarama.NewClusterAdmin(servers, config))
	must(0, admin.CreateTopic(name, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: -1}, false))
	producer := must(sarama.NewSyncProducer(servers, config))
	last := &sarama.ProducerMessage{}
	for _, end := range []func() error{producer.AbortTxn, producer.CommitTxn} {
		must(0, producer.BeginTxn())
		last = &sarama.ProducerMessage{Topic: name, Value: sarama.StringEncoder("value")}
		must(0, producer.SendMessages([]*sarama.ProducerMessage{last}))
		must(0, end())
	}
	group := must(sarama.NewConsumerGroup(servers, name, config))
	must(0, group.Consume(context.Background(), []string{name}, reader{}))
	offsets := must(admin.ListConsumerGroupOffsets(name, map[string][]int32{name: {0}}))
	if next := offsets.GetBlock(name, 0).Offset; next != last.Offset+1 {
		log.Fatalf("the group read offset %d first, and not %d", next-1, last.Offset)
	}
	must(0, admin.DeleteTopic(name))
}
