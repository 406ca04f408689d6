// try BOOTSTRAP: copies a topic in transactions, and aborts every third.
package main

import (
	"context"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const count = 600

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	seeds := kgo.SeedBrokers(strings.Split(os.Args[1], ",")...)
	plain := must(kgo.NewClient(seeds, kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("franz-out"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted())))
	for i := 0; i < count; i++ {
		must(plain.ProduceSync(ctx, &kgo.Record{Topic: "franz-in", Value: []byte(strconv.Itoa(i))}).First())
	}
	session := must(kgo.NewGroupTransactSession(seeds, kgo.TransactionalID("franz"),
		kgo.ConsumerGroup("franz"), kgo.ConsumeTopics("franz-in"), kgo.FetchMaxWait(100*time.Millisecond)))
	for turn, copied := 0, 0; copied < count; turn++ {
		taken := session.PollRecords(ctx, 20).Records()
		must(0, session.Begin())
		sent := kgo.AbortingFirstErrPromise(session.Client())
		for _, record := range taken {
			session.Produce(ctx, &kgo.Record{Topic: "franz-out", Value: record.Value}, sent.Promise())
		}
		time.Sleep(300 * time.Millisecond)
		if must(session.End(ctx, sent.Err() == nil && turn%3 != 0)) {
			copied += len(taken)
		}
	}
	for next := 0; next < count; {
		for _, record := range plain.PollFetches(ctx).Records() {
			if string(record.Value) != strconv.Itoa(next) {
				log.Fatalf("%s instead of %d", record.Value, next)
			}
			next++
		}
	}
}
