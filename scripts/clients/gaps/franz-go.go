// read-keys BOOTSTRAP TOPIC: prints the key of each committed record, up to the key "last".
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.ConsumeTopics(os.Args[2]), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		log.Fatal(err)
	}
	for key := ""; key != "last"; {
		for _, record := range client.PollFetches(context.Background()).Records() {
			key = string(record.Key)
			fmt.Println(key)
		}
	}
}
