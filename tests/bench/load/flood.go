// SPDX-License-Identifier: Apache-2.0

// Flood sends puts at a fixed rate, without waiting for responses. Each has a deadline, and is retried if it fails.
//
// Each line of input gives the rate of one second, and the output has the attempts that ended in that second.

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	attemptsMax  = 3
	firstBackOff = 100 * time.Millisecond // on average; it doubles
	leaseSeconds = 10
)

type flood struct {
	connections []*grpc.ClientConn
	value       []byte

	lock             sync.Mutex
	latencies        []time.Duration // of successful puts, since their first attempt
	rejected, failed int
	renewed          []time.Time // the lease of each connection
}

func (f *flood) put(number int) {
	request, began := putRequest(keyOf(rand.Intn(*keyCount)), f.value, 0), time.Now()
	for attempt := range attemptsMax {
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(*deadlineMs)*time.Millisecond)
		err := f.connections[(number+attempt)%len(f.connections)].Invoke(ctx, "/etcdserverpb.KV/Put", request, new(message))
		cancel()
		f.count(err, time.Since(began))
		if err == nil {
			return
		}
		time.Sleep(time.Duration(rand.Int63n(int64(2 * firstBackOff << attempt))))
	}
}

func (f *flood) count(err error, took time.Duration) {
	f.lock.Lock()
	defer f.lock.Unlock()
	switch status.Code(err) {
	case codes.OK:
		f.latencies = append(f.latencies, took)
	case codes.ResourceExhausted:
		f.rejected++
	default:
		f.failed++
	}
}

// keepAlive renews a lease on a flooded connection after each third of its TTL, as etcd's client does.
func (f *flood) keepAlive(w *worker, lease uint64) {
	for {
		var answer message
		stream := w.open("Lease/LeaseKeepAlive")
		for stream.SendMsg(message{}.number(1, lease)) == nil && stream.RecvMsg(&answer) == nil {
			f.lock.Lock()
			if int64(answer.find(3)) > 0 && !f.isLost(w.number) {
				f.renewed[w.number] = time.Now()
			}
			f.lock.Unlock()
			time.Sleep(leaseSeconds * time.Second / 3)
		}
		time.Sleep(firstBackOff)
	}
}

func (f *flood) isLost(lease int) bool {
	return time.Since(f.renewed[lease]) > leaseSeconds*time.Second
}

// figures resets the counts, except for lost leases.
func (f *flood) figures() map[string]int {
	f.lock.Lock()
	defer f.lock.Unlock()
	all := f.latencies
	out := map[string]int{"done": len(all), "rejected": f.rejected, "failed": f.failed, "leases_lost": 0,
		"p50_ms": *deadlineMs}
	if len(all) > 0 {
		slices.Sort(all)
		out["p50_ms"] = int(all[len(all)/2].Milliseconds())
	}
	for lease := range f.renewed {
		if f.isLost(lease) {
			out["leases_lost"]++
		}
	}
	f.latencies, f.rejected, f.failed = nil, 0, 0
	return out
}

func runFlood(connections []*grpc.ClientConn) {
	f := &flood{connections: connections, value: make([]byte, *valueBytes), renewed: make([]time.Time, len(connections))}
	rand.Read(f.value)
	for n, connection := range connections {
		w := &worker{number: n, connection: connection}
		lease := w.grant(leaseSeconds)
		f.renewed[n] = time.Now()
		go f.keepAlive(w, lease)
	}
	fmt.Println("{}")
	for began := time.Now(); ; began = began.Add(time.Second) {
		var rate float64
		if _, err := fmt.Scan(&rate); err != nil {
			return
		}
		for n := 1; n <= int(rate); n++ {
			go f.put(n)
			time.Sleep(time.Duration(n)*time.Second/time.Duration(rate) - time.Since(began))
		}
		check(json.NewEncoder(os.Stdout).Encode(f.figures()))
	}
}
