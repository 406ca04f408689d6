// The adapter of Badger, with SyncWrites.
package main

import (
	"log"
	"os"

	"github.com/dgraph-io/badger/v4"
	"stores/keyvalue"
)

func main() {
	db, err := badger.Open(badger.DefaultOptions(os.Args[1]).WithSyncWrites(true))
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	keyvalue.Serve(func(key, value []byte) error {
		return db.Update(func(tx *badger.Txn) error { return tx.Set(key, value) })
	}, func(from []byte, visit keyvalue.Visitor) error {
		return db.View(func(tx *badger.Txn) error {
			entries := tx.NewIterator(badger.IteratorOptions{})
			defer entries.Close()
			for entries.Seek(from); entries.Valid(); entries.Next() {
				value, err := entries.Item().ValueCopy(nil)
				if err != nil || !visit(entries.Item().Key(), value) {
					return err
				}
			}
			return nil
		})
	})
}
