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
	"google.golang.org/grpc"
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

type oxiaShard struct {
	id     uint64
	server *grpc.ClientConn  // any server, which knows the leaders
	stream grpc.ClientStream // to the leader, or nil
}

// oxiaAssignments returns a message for each shard, with its ID and the address of its leader.
func oxiaAssignments(server *grpc.ClientConn) []message {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stream := openStream(ctx, server, oxiaService+"GetShardAssignments")
	check(stream.SendMsg(message{}.bytes(1, []byte(oxiaNamespace))))
	check(stream.CloseSend())
	return receive(stream).all(1)[0].all(2)[0].all(1)
}

// openLeader returns a stream to the shard's leader, or nil during an election.
func (s *oxiaShard) openLeader() grpc.ClientStream {
	ctx := metadata.AppendToOutgoingContext(context.Background(), "namespace", oxiaNamespace, "shard-id", fmt.Sprint(s.id))
	for _, assignment := range oxiaAssignments(s.server) {
		if leader := assignment.all(2); assignment.find(1) == s.id && len(leader) > 0 {
			return openStream(ctx, connect(string(leader[0])), oxiaService+"WriteStream")
		}
	}
	return nil
}

func (s *oxiaShard) try(request message) (answer message, err error) {
	if s.stream == nil {
		s.stream = s.openLeader()
	}
	if s.stream == nil {
		return nil, errors.New("a shard of Oxia has no leader")
	}
	if err = s.stream.SendMsg(request); err == nil {
		err = s.stream.RecvMsg(&answer)
	}
	return answer, err
}

// send retries a batch that fails, because the coordinator can move the shard's leader at any time.
func (s *oxiaShard) send(request message) message {
	for refusals := 0; ; refusals++ {
		answer, err := s.try(request)
		if err == nil || refusals == refusalsMax {
			check(err)
			return answer
		}
		s.stream = nil
		time.Sleep(backOff)
	}
}

// write works as Oxia's Go client does: it collects puts for -linger-ms, and has one batch in flight.
func (s *oxiaShard) write(puts <-chan oxiaPut) {
	for first := range puts {
		batch, request := []oxiaPut{first}, message{}.number(1, s.id).bytes(2, first.request)
		linger := time.After(time.Duration(*lingerMs) * time.Millisecond)
		for waits := true; waits && len(batch) < oxiaBatchPuts && len(request) < oxiaBatchBytes; {
			select {
			case put := <-puts:
				batch, request = append(batch, put), request.bytes(2, put.request)
			case <-linger:
				waits = false
			}
		}
		answers := s.send(request).all(1)
		expect(len(answers) == len(batch), "Oxia has not answered each put")
		for i, put := range batch {
			expect(answers[i].find(1) == 0, "Oxia has rejected a put")
			close(put.done)
		}
	}
}

func connectOxia(address string) store {
	server := connect(address)
	var shards []chan oxiaPut
	for _, assignment := range oxiaAssignments(server) {
		shard, puts := &oxiaShard{id: assignment.find(1), server: server}, make(chan oxiaPut, *atOnce)
		shards = append(shards, puts)
		go shard.write(puts)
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
