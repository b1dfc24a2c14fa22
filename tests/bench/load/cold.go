// SPDX-License-Identifier: Apache-2.0

// Work on a store that is filled already and much larger than its cache. Such a store may be too slow to respond in
// time, so failed calls are counted and do not end the program. A wrong response still does.

package main

import (
	"context"
	"time"
)

const (
	coldTimeout = 30 * time.Second
	pageKeys    = 500 // as Kubernetes asks for them
)

func (w *worker) attempt(method string, request message) (answer message, succeeded bool) {
	ctx, cancel := context.WithTimeout(context.Background(), coldTimeout)
	defer cancel()
	if w.connection.Invoke(ctx, "/etcdserverpb."+method, request, &answer) != nil {
		w.failed++
		time.Sleep(backOff)
		return nil, false
	}
	return answer, true
}

// Each request reads one page. A list begins at a random key, and reads all its pages at the revision of the first.
func coldLists(w *worker) func() {
	expect(*listKeys%pageKeys == 0 && *listKeys <= *keyCount, "a list must consist of whole pages of stored keys")
	var next, end int
	var revision uint64
	return func() {
		if next == end {
			next = w.random.Intn(*keyCount - *listKeys + 1)
			end, revision = next+*listKeys, 0
		}
		page, succeeded := w.attempt("KV/Range", message{}.bytes(1, keyOf(next)).bytes(2, keyOf(end)).number(3, pageKeys).number(4, revision))
		if !succeeded {
			next = end
			return
		}
		expect(page.find(4) == uint64(end-next) && len(page) > pageKeys**valueBytes, "a page lacks keys")
		if revision == 0 {
			revision = page.find(1, 3)
		}
		next += pageKeys
	}
}

// Reading a key's revision first would bring the key into the cache. So the comparison is with 0, and always holds.
func coldSwaps(w *worker) func() {
	const greater, targetMod = 1, 2
	return func() {
		key := keyOf(w.random.Intn(*keyCount))
		compare := message{}.number(1, greater).number(2, targetMod).bytes(3, key).number(6, 0)
		answer, succeeded := w.attempt("KV/Txn", compareAndPut(compare, key, w.freshValue(), 0))
		expect(!succeeded || answer.find(2) == 1, "a comparison failed")
	}
}
