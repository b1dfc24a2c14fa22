// SPDX-License-Identifier: Apache-2.0

// Puts to stores that do not have etcd's API.

package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"google.golang.org/grpc/metadata"
)

// A store puts a value, and returns when it is durable.
type store func(key string, value []byte)

// rivals has a function for each protocol, which connects to one address.
var rivals = map[string]func(address string) store{"oxia": connectOxia, "zookeeper": connectZooKeeper}

// The limits of a batch are the defaults of Oxia's Go client.
const oxiaBatchPuts, oxiaBatchBytes = 1000, 128 << 10

const oxiaService, oxiaNamespace = "/io.oxia.proto.v1.OxiaClient/", "default"

type oxiaPut struct {
	request message
	done    chan struct{}
}

// writeOxiaShard works as Oxia's Go client does: it collects puts for -linger-ms, and has one batch in flight.
func writeOxiaShard(shard uint64, leader string, puts <-chan oxiaPut) {
	ctx := metadata.AppendToOutgoingContext(context.Background(), "namespace", oxiaNamespace, "shard-id", fmt.Sprint(shard))
	stream := openStream(ctx, connect(leader), oxiaService+"WriteStream")
	for first := range puts {
		batch, request := []oxiaPut{first}, message{}.number(1, shard).bytes(2, first.request)
		linger := time.After(time.Duration(*lingerMs) * time.Millisecond)
		for waits := true; waits && len(batch) < oxiaBatchPuts && len(request) < oxiaBatchBytes; {
			select {
			case put := <-puts:
				batch, request = append(batch, put), request.bytes(2, put.request)
			case <-linger:
				waits = false
			}
		}
		check(stream.SendMsg(request))
		answers := receive(stream).all(1)
		expect(len(answers) == len(batch), "Oxia has not answered each put")
		for i, put := range batch {
			expect(answers[i].find(1) == 0, "Oxia has rejected a put")
			close(put.done)
		}
	}
}

func connectOxia(address string) store {
	stream := openStream(context.Background(), connect(address), oxiaService+"GetShardAssignments")
	check(stream.SendMsg(message{}.bytes(1, []byte(oxiaNamespace))))
	check(stream.CloseSend())
	var shards []chan oxiaPut
	for _, shard := range receive(stream).all(1)[0].all(2)[0].all(1) {
		puts := make(chan oxiaPut, *atOnce)
		shards = append(shards, puts)
		go writeOxiaShard(shard.find(1), string(shard.all(2)[0]), puts)
	}
	return func(key string, value []byte) {
		put := oxiaPut{message{}.bytes(1, []byte(key)).bytes(2, value), make(chan struct{})}
		shards[crc32.ChecksumIEEE([]byte(key))%uint32(len(shards))] <- put
		<-put.done
	}
}

// All keys become children of the root, so that no parent has to be created.
func connectZooKeeper(address string) store {
	connection, _, err := zk.Connect([]string{address}, 30*time.Second, zk.WithLogInfo(false))
	check(err)
	return func(key string, value []byte) {
		path := "/" + strings.ReplaceAll(key, "/", "-")
		_, err := connection.Set(path, value, -1)
		if errors.Is(err, zk.ErrNoNode) {
			_, err = connection.Create(path, value, 0, zk.WorldACL(zk.PermAll))
		}
		check(err)
	}
}
