// SPDX-License-Identifier: Apache-2.0

// Load puts work on servers with etcd's API, through Go's gRPC client. drive.py runs it.
//
// It prepares its keys or leases and prints an empty JSON object. Each line of its input then gives the seconds of one
// turn, and it prints the figures of that turn. It ends with its input, or at the first failed call or wrong answer.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
)

var (
	endpoints  = flag.String("endpoints", "", "addresses with commas between them; each gets one connection")
	keyCount   = flag.Int("keys", 10000, "number of keys or leases")
	valueBytes = flag.Int("value-bytes", 256, "size of a value")
	atOnce     = flag.Int("at-once", 100, "number of workers; each makes one call at a time")
	rate       = flag.Int("rate", 0, "requests per second of all workers; 0: no pauses")
	revisions  = flag.Int("skip-revisions", 0, "file: so many revisions come before the first key")
	filled     = flag.Bool("filled", false, "put: the keys exist already")
	deadlineMs = flag.Int("deadline-ms", 1000, "flood: of each attempt")
	listKeys   = flag.Int("list-keys", 10000, "cold-list: number of keys in a list")
	protocol   = flag.String("protocol", "etcd", "put: also oxia or zookeeper")
	lingerMs   = flag.Int("linger-ms", 5, "how long Oxia's client waits for more puts")
	seed       = flag.Int("seed", 0, "of the workers' random numbers")
)

type worker struct {
	number     int
	connection *grpc.ClientConn
	rival      store // nil: the server has etcd's API
	random     *rand.Rand
	value      []byte
	request    func()
	latencies  []time.Duration
	rejected   int
	failed     int
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func expect(holds bool, problem string) {
	if !holds {
		log.Fatal(problem)
	}
}

func together(workers []*worker, job func(*worker)) {
	var running sync.WaitGroup
	running.Add(len(workers))
	for _, w := range workers {
		go func(w *worker) {
			defer running.Done()
			job(w)
		}(w)
	}
	running.Wait()
}

// Latency counts from the call and not from the time when it was due, because Go's timers are up to a millisecond late.
func turn(workers []*worker, length time.Duration) map[string]float64 {
	began := time.Now()
	together(workers, func(w *worker) {
		w.latencies, w.rejected, w.failed = w.latencies[:0], 0, 0
		for n := w.number; ; n += len(workers) {
			if *rate > 0 {
				time.Sleep(time.Duration(n)*time.Second/time.Duration(*rate) - time.Since(began))
			}
			sent := time.Now()
			if sent.Sub(began) >= length {
				return
			}
			w.request()
			w.latencies = append(w.latencies, time.Since(sent))
		}
	})
	seconds := time.Since(began).Seconds()
	var all []time.Duration
	rejected, failed := 0, 0
	for _, w := range workers {
		all = append(all, w.latencies...)
		rejected += w.rejected
		failed += w.failed
	}
	expect(len(all) > 0, "the turn was too short for a request")
	slices.Sort(all)
	count := float64(len(all))
	return map[string]float64{"requests": count, "per_second": (count - float64(failed)) / seconds,
		"rejected": float64(rejected), "failed": float64(failed),
		"p50_us": all[len(all)/2].Seconds() * 1e6, "p99_us": all[len(all)*99/100].Seconds() * 1e6,
		"p999_us": all[len(all)*999/1000].Seconds() * 1e6, "max_us": all[len(all)-1].Seconds() * 1e6}
}

func main() {
	log.SetFlags(0)
	flag.Parse()
	debug.SetGCPercent(1000) // the heap is small, and the collector takes its time from the servers
	if flag.Arg(0) == "file" {
		writeFile(flag.Arg(1))
		return
	}
	var connections []*grpc.ClientConn
	var stores []store
	for address := range strings.SplitSeq(*endpoints, ",") {
		if *protocol == "etcd" {
			connections, stores = append(connections, connect(address)), append(stores, nil)
			continue
		}
		expect(rivals[*protocol] != nil && flag.Arg(0) == "put", "the other protocols are oxia and zookeeper, only for put")
		connections, stores = append(connections, nil), append(stores, rivals[*protocol](address))
	}
	if flag.Arg(0) == "flood" {
		runFlood(connections)
		return
	}
	prepare := works[flag.Arg(0)]
	expect(prepare != nil, "usage: load [OPTIONS] put | put-many | swap | keepalive | kubernetes | cold-list | cold-swap | flood | file PATH")
	expect(0 < *atOnce && *atOnce <= *keyCount, "each worker needs a key")
	workers := make([]*worker, *atOnce)
	for n := range workers {
		workers[n] = &worker{number: n, connection: connections[n%len(connections)], rival: stores[n%len(stores)],
			random: rand.New(rand.NewSource(int64(*seed**atOnce + n + 1))), value: make([]byte, *valueBytes)}
	}
	together(workers, func(w *worker) { w.request = prepare(w) })
	fmt.Println("{}")
	for {
		var seconds float64
		if _, err := fmt.Scan(&seconds); err != nil {
			return
		}
		check(json.NewEncoder(os.Stdout).Encode(turn(workers, time.Duration(seconds*float64(time.Second)))))
	}
}
