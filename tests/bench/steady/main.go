// SPDX-License-Identifier: Apache-2.0

// Steady uses a cluster as an application does, through etcd's Go client. sick.py runs it.
//
// It puts and reads at a fixed rate. At each endpoint it also watches its keys and keeps a lease alive. It prints an
// empty JSON object when the calls begin, and the figures at the end. A failed call counts with the time that it took.
// SIGTERM ends the calls early, though not before a second of them has counted.
package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"
)

const (
	keyCount     = 1000
	valueBytes   = 1024
	callTimeout  = 3 * time.Second
	setupTimeout = time.Minute
)

var (
	endpoints = flag.String("endpoints", "", "addresses with commas between them")
	prefix    = flag.String("prefix", "steady/", "of all keys")
	rate      = flag.Int("rate", 200, "calls per second; half of them are puts")
	skip      = flag.Duration("skip", 0, "time at the start whose calls do not count")
	length    = flag.Duration("count", 10*time.Second, "time after that whose calls count")
	timeline  = flag.Bool("timeline", false, "also report the put p99 of each second")
	leaseTTL  = flag.Int64("lease-seconds", 10, "TTL of the leases")
)

type call struct {
	isPut, failed bool
	sent          time.Time
	took          time.Duration
}

// A watcher notes when the event of each put arrived. The value of a put begins with the number of the call.
type watcher struct {
	arrived  map[int]time.Time
	repeated int
}

// lock guards all watchers and leasesLost.
var (
	lock       sync.Mutex
	leasesLost int
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// watchEverywhere opens watches until each member has one. Watches with different metadata do not share a stream.
func watchEverywhere(client *clientv3.Client, members int) (watchers []*watcher) {
	watched := map[uint64]bool{}
	for attempt := 0; len(watchers) < members; attempt++ {
		ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(context.Background(), "attempt", fmt.Sprint(attempt)))
		answers := client.Watch(ctx, *prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		created := <-answers
		check(created.Err())
		if watched[created.Header.MemberId] {
			cancel()
			continue
		}
		watched[created.Header.MemberId] = true
		w := &watcher{arrived: map[int]time.Time{}}
		watchers = append(watchers, w)
		go func() {
			defer cancel()
			for answer := range answers {
				w.note(answer.Events)
			}
		}()
	}
	return watchers
}

func (w *watcher) note(events []*clientv3.Event) {
	now := time.Now()
	lock.Lock()
	defer lock.Unlock()
	for _, event := range events {
		number := int(binary.BigEndian.Uint64(event.Kv.Value))
		if _, seen := w.arrived[number]; seen {
			w.repeated++
			continue
		}
		w.arrived[number] = now
	}
}

// keepLeases renews each lease on a stream of its own. The client gives consecutive streams to different members.
func keepLeases(client *clientv3.Client, count int) {
	var leases []clientv3.LeaseID
	for len(leases) < count {
		granted, err := client.Grant(context.Background(), *leaseTTL)
		check(err)
		leases = append(leases, granted.ID)
	}
	for _, lease := range leases {
		renewals, err := clientv3.NewLease(client).KeepAlive(context.Background(), lease)
		check(err)
		<-renewals
		go func() {
			for range renewals {
			}
			lock.Lock()
			defer lock.Unlock()
			leasesLost++
		}()
	}
}

func (c *call) send(client *clientv3.Client, number int) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	key, value := fmt.Sprint(*prefix, rand.Intn(keyCount)), make([]byte, valueBytes)
	binary.BigEndian.PutUint64(value, uint64(number))
	c.isPut, c.sent = rand.Intn(2) == 0, time.Now()
	var err error
	if c.isPut {
		_, err = client.Put(ctx, key, string(value))
	} else {
		_, err = client.Get(ctx, key)
	}
	c.took, c.failed = time.Since(c.sent), err != nil
	if c.failed {
		log.Printf("call %d has failed: %v", number, err)
	}
}

// callsWithin returns the number of calls that are due in this time.
func callsWithin(span time.Duration) int {
	return int(span.Seconds() * float64(*rate))
}

// sendAll does not wait for an answer before the next call.
func sendAll(client *clientv3.Client, stop <-chan os.Signal) []call {
	calls := make([]call, callsWithin(*skip+*length))
	var running sync.WaitGroup
	began := time.Now()
	number := 0
	for ; number < len(calls) && (len(stop) == 0 || number < callsWithin(*skip+time.Second)); number++ {
		time.Sleep(time.Duration(number)*time.Second/time.Duration(*rate) - time.Since(began))
		running.Add(1)
		go func(number int) {
			defer running.Done()
			calls[number].send(client, number)
		}(number)
	}
	running.Wait()
	return calls[:number]
}

func percentileMs(all []time.Duration, percent int) float64 {
	slices.Sort(all)
	return all[(len(all)-1)*percent/100].Seconds() * 1000
}

// putsBySecond groups put latencies by the second in which the put was due.
func putsBySecond(calls []call) map[int][]time.Duration {
	took := map[int][]time.Duration{}
	for number, c := range calls {
		if c.isPut {
			second := number / *rate
			took[second] = append(took[second], c.took)
		}
	}
	return took
}

// figures describes the calls after -skip. Missing and repeated events, and lost leases, count from the start.
// A missing event has the latency of a call that timed out.
func figures(calls []call, watchers []*watcher) map[string]float64 {
	lock.Lock()
	defer lock.Unlock()
	first := callsWithin(*skip)
	took := map[string][]time.Duration{}
	failed, missing, repeated := 0, 0, 0
	for _, c := range calls[first:] {
		kind := "read"
		if c.isPut {
			kind = "put"
		}
		took[kind] = append(took[kind], c.took)
		if c.failed {
			failed++
		}
	}
	for _, w := range watchers {
		repeated += w.repeated
		for number, c := range calls {
			if !c.isPut || c.failed {
				continue
			}
			at, arrived := w.arrived[number]
			if !arrived {
				missing++
				at = c.sent.Add(callTimeout)
			}
			if number >= first {
				took["event"] = append(took["event"], at.Sub(c.sent))
			}
		}
	}
	out := map[string]float64{"failed %": 100 * float64(failed) / float64(len(calls)-first),
		"events missing": float64(missing), "events repeated": float64(repeated), "leases lost": float64(leasesLost)}
	for kind, all := range took {
		for _, percent := range []int{50, 90, 99} {
			out[fmt.Sprintf("%s p%d", kind, percent)] = percentileMs(all, percent)
		}
	}
	if *timeline {
		for second, all := range putsBySecond(calls) {
			out[fmt.Sprintf("put p99 in second %d", second)] = percentileMs(all, 99)
		}
	}
	return out
}

func main() {
	log.SetFlags(log.Lmicroseconds)
	flag.Parse()
	addresses := strings.Split(*endpoints, ",")
	limit := time.AfterFunc(setupTimeout, func() { log.Fatal("the watches and leases were not ready in time") })
	client, err := clientv3.New(clientv3.Config{Endpoints: addresses,
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 5 * time.Second})
	check(err)
	watchers := watchEverywhere(client, len(addresses))
	keepLeases(client, len(addresses))
	limit.Stop()
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	fmt.Println("{}")
	calls := sendAll(client, stop)
	const look = 50 * time.Millisecond
	for end := time.Now().Add(callTimeout); figures(calls, watchers)["events missing"] > 0 && time.Now().Before(end); {
		time.Sleep(look)
	}
	check(json.NewEncoder(os.Stdout).Encode(figures(calls, watchers)))
}
