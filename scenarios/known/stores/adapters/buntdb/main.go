// The adapter of BuntDB, with SyncPolicy Always.
package main

import (
	"log"
	"os"

	"github.com/tidwall/buntdb"
	"stores/keyvalue"
)

func main() {
	db, err := buntdb.Open(os.Args[1] + "/log.db")
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	var config buntdb.Config
	db.ReadConfig(&config)
	config.SyncPolicy = buntdb.Always
	db.SetConfig(config)
	keyvalue.Serve(func(key, value []byte) error {
		return db.Update(func(tx *buntdb.Tx) error {
			_, _, err := tx.Set(string(key), string(value), nil)
			return err
		})
	}, func(from []byte, visit keyvalue.Visitor) error {
		return db.View(func(tx *buntdb.Tx) error {
			return tx.AscendGreaterOrEqual("", string(from), func(key, value string) bool {
				return visit([]byte(key), []byte(value))
			})
		})
	})
}
