// The adapter of goleveldb, with synced writes.
package main

import (
	"log"
	"os"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"stores/keyvalue"
)

func main() {
	db, err := leveldb.OpenFile(os.Args[1], nil)
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	keyvalue.Serve(func(key, value []byte) error {
		return db.Put(key, value, &opt.WriteOptions{Sync: true})
	}, func(from []byte, visit keyvalue.Visitor) error {
		entries := db.NewIterator(nil, nil)
		defer entries.Release()
		for ok := entries.Seek(from); ok && visit(entries.Key(), entries.Value()); {
			ok = entries.Next()
		}
		return entries.Error()
	})
}
