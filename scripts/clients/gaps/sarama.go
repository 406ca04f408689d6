// read-keys BOOTSTRAP TOPIC: prints the key of each committed record, up to the key "last".
package main

import (
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

func open(config *sarama.Config) (sarama.PartitionConsumer, error) {
	consumer, err := sarama.NewConsumer(strings.Split(os.Args[1], ","), config)
	if err != nil {
		return nil, err
	}
	return consumer.ConsumePartition(os.Args[2], 0, sarama.OffsetOldest)
}

func main() {
	config := sarama.NewConfig()
	config.Version, config.Consumer.IsolationLevel = sarama.V2_1_0_0, sarama.ReadCommitted
	reader, err := open(config)
	for ; err != nil; reader, err = open(config) {
		log.Print(err)
		time.Sleep(time.Second)
	}
	for message := range reader.Messages() {
		fmt.Println(string(message.Key))
		if string(message.Key) == "last" {
			return
		}
	}
}
