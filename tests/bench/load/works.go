// SPDX-License-Identifier: Apache-2.0

// The kinds of work. Each function prepares the share of one worker, and returns the function that makes one request.

package main

import (
	"encoding/binary"
	"fmt"
)

var works = map[string]func(*worker) func(){"put": puts, "put-many": manyPuts, "swap": swaps, "keepalive": keepalives,
	"kubernetes": kubernetes, "cold-list": coldLists, "cold-swap": coldSwaps}

// keyOf names keys as `holdfastctl bench` does.
func keyOf(number int) []byte {
	return fmt.Appendf(nil, "bench/%010d", number)
}

// freshValue returns new random bytes. They are valid until the next call.
func (w *worker) freshValue() []byte {
	rest := w.value
	for ; len(rest) >= 8; rest = rest[8:] {
		binary.LittleEndian.PutUint64(rest, w.random.Uint64())
	}
	w.random.Read(rest)
	return w.value
}

// share returns the numbers of the worker's own keys, in random order.
func (w *worker) share() []int {
	numbers := w.random.Perm((*keyCount - w.number + *atOnce - 1) / *atOnce)
	for i := range numbers {
		numbers[i] = w.number + *atOnce*numbers[i]
	}
	return numbers
}

func puts(w *worker) func() {
	put := func(number int) { w.call("KV/Put", putRequest(keyOf(number), w.freshValue(), 0)) }
	if w.rival != nil {
		put = func(number int) { w.rival(string(keyOf(number)), w.freshValue()) }
	}
	if !*filled {
		for _, number := range w.share() {
			put(number)
		}
	}
	return func() { put(w.random.Intn(*keyCount)) }
}

// Each transaction puts one random key from each hundredth of the keys, because it must not have a key twice.
func manyPuts(w *worker) func() {
	const puts, success, requestPut = 100, 2, 2
	stride := *keyCount / puts
	expect(stride > 0, "a transaction needs 100 keys")
	return func() {
		var txn message
		for i := range puts {
			put := putRequest(keyOf(i*stride+w.random.Intn(stride)), w.freshValue(), 0)
			txn = txn.bytes(success, message{}.bytes(requestPut, put))
		}
		w.call("KV/Txn", txn)
	}
}

// A worker changes only its own keys, so each comparison holds.
func updates(w *worker, name func(int) []byte) func() {
	numbers := w.share()
	revisions := make([]uint64, len(numbers))
	update := func(i int) { revisions[i] = w.swap(name(numbers[i]), w.freshValue(), revisions[i], 0) }
	for i := range numbers {
		update(i)
	}
	return func() { update(w.random.Intn(len(numbers))) }
}

func swaps(w *worker) func() {
	return updates(w, keyOf)
}

// The leases are renewed in turn, each after a third of its time to live. etcd's client does the same.
func keepalives(w *worker) func() {
	expect(*rate > 0, "keepalives need a rate")
	var leases []uint64
	for range w.share() {
		leases = append(leases, w.grant(uint64(3**keyCount / *rate)))
	}
	stream, count := w.open("Lease/LeaseKeepAlive"), 0
	return func() {
		check(stream.SendMsg(message{}.number(1, leases[count%len(leases)])))
		expect(int64(receive(stream).find(3)) > 0, "a lease has ended")
		count++
	}
}

// targets.py gives each of these folders a partition.
const events = "/registry/events"

var resources = []string{"/registry/configmaps", "/registry/deployments", "/registry/leases", "/registry/minions",
	"/registry/pods", "/registry/secrets"}

func kubernetes(w *worker) func() {
	const apiServers, namespaces, eventSeconds = 3, 25, 3600
	namespace := func(n int) string { return fmt.Sprintf("%s/space-%d", resources[n%len(resources)], n%namespaces) }
	name := func(n int) []byte { return fmt.Appendf(nil, "%s/object-%d", namespace(n), n) }
	update, lease := updates(w, name), w.grant(eventSeconds)
	if w.number < apiServers {
		for _, folder := range append([]string{events}, resources...) {
			w.watchWithPrevious(folder)
		}
	}
	return func() {
		switch percent := w.random.Intn(100); {
		case percent < 50:
			update()
		case percent < 70:
			w.swap(fmt.Appendf(nil, "%s/%016x", events, w.random.Uint64()), w.freshValue()[:*valueBytes/4], 0, lease)
		case percent < 98:
			w.read(message{}.bytes(1, name(w.random.Intn(*keyCount))))
		default:
			w.read(below(namespace(w.random.Intn(*keyCount))))
		}
	}
}
