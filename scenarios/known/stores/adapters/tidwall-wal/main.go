// The adapter of tidwall/wal, whose default options sync every write. An entry starts with its topic.
package main

import (
	"bytes"
	"log"
	"os"

	"adapter/harness"
	"github.com/tidwall/wal"
)

func main() {
	db, err := wal.Open(os.Args[1], nil)
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	harness.Serve(func(topic string, value []byte) error {
		last, err := db.LastIndex()
		if err != nil {
			return err
		}
		return db.Write(last+1, append([]byte(topic+" "), value...))
	}, func(topic string, offset uint64, visit harness.Visitor) error {
		last, err := db.LastIndex()
		for offset = max(offset, 1); err == nil && offset <= last; offset++ {
			var entry []byte
			entry, err = db.Read(offset)
			if value, ok := bytes.CutPrefix(entry, []byte(topic+" ")); ok && !visit(offset, value) {
				break
			}
		}
		return err
	})
}
