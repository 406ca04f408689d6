// try BOOTSTRAP NAME: produces with every codec, then consumes the records in two sessions of a
// consumer group.  The second session must resume at the offset that the first one committed.
package main

import (
	"context"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	kafka "github.com/segmentio/kafka-go"
)

const codecs = 5

// A broker may be killed at any time, and kafka-go returns lost connections to its caller.
func retry(ctx context.Context, what string, attempt func() error) {
	for err := attempt(); err != nil; err = attempt() {
		if ctx.Err() != nil {
			log.Fatalf("%s: %v", what, err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func main() {
	brokers, name := strings.Split(os.Args[1], ","), os.Args[2]
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	for codec := 0; codec < codecs; codec++ {
		writer := &kafka.Writer{Addr: kafka.TCP(brokers...), Topic: name, AllowAutoTopicCreation: true,
			Compression: kafka.Compression(codec), RequiredAcks: kafka.RequireAll, BatchSize: 1}
		message := kafka.Message{Value: []byte(strconv.Itoa(codec))}
		retry(ctx, "produce", func() error { return writer.WriteMessages(ctx, message) })
		writer.Close()
	}
	next, offset := 0, int64(0)
	for _, end := range []int{2, codecs} {
		reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, Topic: name, GroupID: name,
			MaxWait: 200 * time.Millisecond})
		for first := true; next < end; first = false {
			var message kafka.Message
			retry(ctx, "consume", func() (err error) {
				message, err = reader.FetchMessage(ctx)
				return err
			})
			if first && message.Offset != offset {
				log.Fatalf("the session starts at offset %d instead of %d", message.Offset, offset)
			}
			// The producer is not idempotent, so a retry may have stored a record twice.
			if value, _ := strconv.Atoi(string(message.Value)); value == next {
				next++
			} else if value > next {
				log.Fatalf("read record %d instead of %d", value, next)
			}
			offset = message.Offset + 1
			retry(ctx, "commit", func() error { return reader.CommitMessages(ctx, message) })
		}
		reader.Close()
	}
}
