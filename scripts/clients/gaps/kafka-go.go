// read-keys BOOTSTRAP TOPIC: prints the key of each committed record, up to the key "last".
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	kafka "github.com/segmentio/kafka-go"
)

func main() {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: strings.Split(os.Args[1], ","),
		Topic: os.Args[2], MaxWait: time.Second, IsolationLevel: kafka.ReadCommitted})
	for key := ""; key != "last"; {
		message, err := reader.ReadMessage(context.Background())
		if err != nil {
			log.Print(err)
			continue
		}
		key = string(message.Key)
		fmt.Println(key)
	}
}
