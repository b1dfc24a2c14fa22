// SPDX-License-Identifier: Apache-2.0

// A large store as a database file of etcd. Both systems can start from it, which is much faster than putting the keys.

package main

import (
	"encoding/binary"
	"math/rand"

	bolt "go.etcd.io/bbolt"
)

// The order is random within each run of so many keys. A wider shuffle only makes the restore and the start slower.
const shuffledKeys = 1000000

// writeFile puts each key once, in random order, with a revision of its own.
func writeFile(path string) {
	const keysPerCommit, fillOfEtcd = 10000, 0.9
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoSync: true, NoGrowSync: true})
	check(err)
	w := worker{random: rand.New(rand.NewSource(0)), value: make([]byte, *valueBytes)}
	order := make([]int, *keyCount)
	for i := range order {
		other := i - w.random.Intn(i%shuffledKeys+1)
		order[i] = order[other]
		order[other] = i
	}
	for first := 0; first < len(order); first += keysPerCommit {
		check(db.Update(func(tx *bolt.Tx) error {
			for _, name := range []string{"key", "meta", "lease"} {
				_, err := tx.CreateBucketIfNotExists([]byte(name))
				check(err)
			}
			rows := tx.Bucket([]byte("key"))
			rows.FillPercent = fillOfEtcd
			for i := first; i < len(order) && i < first+keysPerCommit; i++ {
				revision := uint64(*revisions + i + 2)
				name := binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint64(nil, revision), '_'), 0)
				pair := message{}.bytes(1, keyOf(order[i])).number(2, revision).number(3, revision).number(4, 1)
				check(rows.Put(name, pair.bytes(5, w.freshValue())))
			}
			return nil
		}))
	}
	check(db.Close())
}
