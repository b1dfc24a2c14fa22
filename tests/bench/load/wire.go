// SPDX-License-Identifier: Apache-2.0

// Calls and protobuf messages, without generated code. src/api/proto/rpc.proto has the numbers of the fields.

package main

import (
	"context"
	"encoding/binary"
	"math"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

type message []byte

const lengthDelimited = 2

func (m message) number(field, value uint64) message {
	return binary.AppendUvarint(binary.AppendUvarint(m, field<<3), value)
}

func (m message) bytes(field uint64, value []byte) message {
	return append(binary.AppendUvarint(binary.AppendUvarint(m, field<<3|lengthDelimited), uint64(len(value))), value...)
}

// A field has a number as its value, or contents.
type field struct {
	tag, value uint64
	contents   message
}

func (m message) fields(yield func(field) bool) {
	for len(m) > 0 {
		tag, tagSize := binary.Uvarint(m)
		value, valueSize := binary.Uvarint(m[tagSize:])
		expect(valueSize > 0, "an answer is malformed")
		m = m[tagSize+valueSize:]
		f := field{tag: tag, value: value}
		if tag&7 == lengthDelimited {
			f.contents, m = m[:value], m[value:]
		}
		if !yield(f) {
			return
		}
	}
}

// find returns the number at a path of fields, or 0.
func (m message) find(path ...uint64) uint64 {
	for f := range m.fields {
		switch {
		case f.tag>>3 == path[0] && len(path) == 1:
			return f.value
		case f.tag>>3 == path[0]:
			return f.contents.find(path[1:]...)
		}
	}
	return 0
}

// all returns the contents of a repeated field.
func (m message) all(number uint64) (found []message) {
	for f := range m.fields {
		if f.tag>>3 == number {
			found = append(found, f.contents)
		}
	}
	return found
}

type codec struct{}

func (codec) Name() string                  { return "proto" }
func (codec) Marshal(m any) ([]byte, error) { return m.(message), nil }
func (codec) Unmarshal(data []byte, m any) error {
	*m.(*message) = data
	return nil
}

func connect(address string) *grpc.ClientConn {
	connection, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(codec{}), grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	check(err)
	connection.Connect() // otherwise the first request would include the handshake
	return connection
}

// A member of etcd refuses writes while it lags far behind. The worker then backs off, and the request counts once.
const refusalsMax, backOff = 600, 50 * time.Millisecond

func (w *worker) call(method string, request message) (answer message) {
	for refusals := 0; ; refusals++ {
		err := w.connection.Invoke(context.Background(), "/etcdserverpb."+method, request, &answer)
		if err == nil || refusals == refusalsMax || !strings.HasSuffix(err.Error(), "too many requests") {
			check(err)
			return answer
		}
		w.rejected++
		time.Sleep(backOff)
	}
}

func openStream(ctx context.Context, connection *grpc.ClientConn, method string) grpc.ClientStream {
	stream, err := connection.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	check(err)
	return stream
}

func (w *worker) open(method string) grpc.ClientStream {
	return openStream(context.Background(), w.connection, "/etcdserverpb."+method)
}

func receive(stream grpc.ClientStream) (answer message) {
	check(stream.RecvMsg(&answer))
	return answer
}

func putRequest(key, value []byte, lease uint64) message {
	return make(message, 0, len(key)+len(value)+32).bytes(1, key).bytes(2, value).number(3, lease)
}

// compareAndPut is a transaction that puts the key if the comparison holds, and otherwise reads it.
func compareAndPut(compare message, key, value []byte, lease uint64) message {
	put, get := message{}.bytes(2, putRequest(key, value, lease)), message{}.bytes(1, message{}.bytes(1, key))
	return message{}.bytes(1, compare).bytes(3, get).bytes(2, put)
}

// swap puts the value if the key has this revision, as Kubernetes does. It returns the new revision.
func (w *worker) swap(key, value []byte, revision, lease uint64) uint64 {
	const targetMod = 2
	compare := message{}.number(2, targetMod).bytes(3, key).number(6, revision)
	answer := w.call("KV/Txn", compareAndPut(compare, key, value, lease))
	expect(answer.find(2) == 1, "a comparison failed")
	return answer.find(1, 3)
}

func (w *worker) grant(seconds uint64) uint64 {
	return w.call("Lease/LeaseGrant", message{}.number(1, seconds)).find(2)
}

func (w *worker) read(request message) {
	expect(w.call("KV/Range", request).find(4) > 0, "a read found no key")
}

// below is the request to read or watch all keys below folder + "/".
func below(folder string) message {
	return message{}.bytes(1, []byte(folder+"/")).bytes(2, []byte(folder+"0"))
}

func (w *worker) watchWithPrevious(folder string) {
	stream := w.open("Watch/Watch")
	check(stream.SendMsg(message{}.bytes(1, below(folder).number(6, 1))))
	go func() {
		for {
			expect(receive(stream).find(4) == 0, "a watch was canceled")
		}
	}()
}
