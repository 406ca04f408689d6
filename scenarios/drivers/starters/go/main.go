// A library adapter for walrus-harness. Replace bbolt with your library at the four steps.
package main

import (
	"encoding/binary"
	"log"
	"os"

	"adapter/harness"
	bolt "go.etcd.io/bbolt"
)

func key(offset uint64) []byte { return binary.BigEndian.AppendUint64(nil, offset) }

func main() {
	// 1. Open the store in the directory os.Args[1]. If that fails, exit.
	db, err := bolt.Open(os.Args[1]+"/log.db", 0o600, nil)
	if err != nil {
		log.Fatal(err)
	}
	harness.Serve(func(topic string, value []byte) error {
		// 2. Store the value after the topic's last record.
		return db.Update(func(tx *bolt.Tx) error {
			bucket, err := tx.CreateBucketIfNotExists([]byte(topic))
			if err != nil {
				return err
			}
			offset, _ := bucket.NextSequence()
			return bucket.Put(key(offset), value)
		})
	}, func(topic string, offset uint64, visit harness.Visitor) error {
		// 3. Visit the topic's records from the offset on, until visit returns false.
		return db.View(func(tx *bolt.Tx) error {
			if bucket := tx.Bucket([]byte(topic)); bucket != nil {
				cursor := bucket.Cursor()
				for k, v := cursor.Seek(key(offset)); k != nil && visit(binary.BigEndian.Uint64(k), v); {
					k, v = cursor.Next()
				}
			}
			return nil
		})
	})
	// 4. Close the store.
	db.Close()
}
