// Package harness speaks the protocol of walrus-harness. It is the same for every library.
package harness

import (
	"encoding/json"
	"os"
)

// A Visitor copies one record into the reply. It returns false when the reply is full.
type Visitor func(offset uint64, value []byte) bool

// Serve handles the requests on standard input, and returns at the end of the input.
func Serve(store func(topic string, value []byte) error, read func(topic string, offset uint64, visit Visitor) error) {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var request struct {
			ID, Offset uint64
			Limit      int
			Op, Topic  string
			Value      []byte
		}
		err := input.Decode(&request)
		if err != nil {
			return
		}
		var records []map[string]any
		if request.Op == "append" {
			err = store(request.Topic, request.Value)
		} else if request.Op == "read" {
			err = read(request.Topic, request.Offset, func(offset uint64, value []byte) bool {
				records = append(records, map[string]any{"offset": offset, "value": append([]byte{}, value...)})
				return len(records) < request.Limit
			})
		}
		if err != nil {
			output.Encode(map[string]any{"id": request.ID, "ok": false, "error": err.Error()})
		} else {
			output.Encode(map[string]any{"id": request.ID, "ok": true, "records": records})
		}
	}
}
