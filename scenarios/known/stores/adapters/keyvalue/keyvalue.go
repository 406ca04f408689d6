// Package keyvalue keeps logs in an ordered key-value store, under the keys TOPIC/OFFSET.
package keyvalue

import (
	"fmt"
	"strconv"
	"strings"

	"adapter/harness"
)

// A Visitor receives one entry, and returns false to end the scan.
type Visitor func(key, value []byte) bool

func key(topic string, offset uint64) []byte { return fmt.Appendf(nil, "%s/%012d", topic, offset) }

// Serve handles the harness's requests. scan must visit the entries from a key on, in order.
func Serve(put func(key, value []byte) error, scan func(from []byte, visit Visitor) error) {
	read := func(topic string, from uint64, visit harness.Visitor) error {
		return scan(key(topic, from), func(key, value []byte) bool {
			offset, err := strconv.ParseUint(strings.TrimPrefix(string(key), topic+"/"), 10, 64)
			return err != nil || visit(offset, value)
		})
	}
	lastOffsets := map[string]uint64{}
	harness.Serve(func(topic string, value []byte) error {
		last, isKnown := lastOffsets[topic]
		if !isKnown {
			if err := read(topic, 0, func(offset uint64, _ []byte) bool { last = offset; return true }); err != nil {
				return err
			}
		}
		lastOffsets[topic] = last + 1
		return put(key(topic, last+1), value)
	}, read)
}
