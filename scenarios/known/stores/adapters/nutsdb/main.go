// The adapter of NutsDB, whose default options sync every commit.
package main

import (
	"bytes"
	"log"
	"os"

	"github.com/nutsdb/nutsdb"
	"stores/keyvalue"
)

func main() {
	db, err := nutsdb.Open(nutsdb.DefaultOptions, nutsdb.WithDir(os.Args[1]))
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	err = db.Update(func(tx *nutsdb.Tx) error {
		if tx.ExistBucket(nutsdb.DataStructureBTree, "log") {
			return nil
		}
		return tx.NewBucket(nutsdb.DataStructureBTree, "log")
	})
	if err != nil {
		log.Fatal(err)
	}
	keyvalue.Serve(func(key, value []byte) error {
		// GetAll returns no keys, and an iterator of this version blocks later writes, so the entry repeats its key.
		entry := bytes.Join([][]byte{key, value}, []byte(" "))
		return db.Update(func(tx *nutsdb.Tx) error { return tx.Put("log", key, entry, nutsdb.Persistent) })
	}, func(from []byte, visit keyvalue.Visitor) error {
		return db.View(func(tx *nutsdb.Tx) error {
			entries, err := tx.GetAll("log")
			if err == nutsdb.ErrBucketEmpty {
				return nil
			}
			for _, entry := range entries {
				key, value, _ := bytes.Cut(entry, []byte(" "))
				if bytes.Compare(key, from) >= 0 && !visit(key, value) {
					break
				}
			}
			return err
		})
	})
}
