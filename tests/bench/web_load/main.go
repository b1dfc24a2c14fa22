// SPDX-License-Identifier: Apache-2.0

// web_load sends requests over HTTP/1.1, one at a time on each connection, and prints how many were answered in a second.
// It ends with an error at the first answer that is not 200.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var (
	addresses = flag.String("addresses", "", "of the nodes, with commas; the connections are dealt out over them")
	request   = flag.String("request", "", "method and target; # stands for the number of the request")
	body      = flag.String("body", "", "of each request")
	once      = flag.String("once", "", "the Idempotency-Key, with # as in the target; empty: none")
	clients   = flag.Int("clients", 100, "connections")
	requests  = flag.Int64("requests", 100000, "in all")
)

func send(address string, sent *atomic.Int64) error {
	connection, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer connection.Close()
	form := fmt.Sprintf("%s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n", *request, address, len(*body))
	if *once != "" {
		form += "Idempotency-Key: " + *once + "\r\n"
	}
	reader := bufio.NewReader(connection)
	for number := sent.Add(1); number <= *requests; number = sent.Add(1) {
		head := strings.ReplaceAll(form, "#", fmt.Sprintf("%07d", number))
		if _, err := io.WriteString(connection, head+"\r\n"+*body); err != nil {
			return err
		}
		answer, err := http.ReadResponse(reader, nil)
		if err != nil {
			return err
		}
		text, err := io.ReadAll(answer.Body)
		if err != nil || answer.StatusCode != http.StatusOK {
			return fmt.Errorf("%s %q %v", answer.Status, text, err)
		}
	}
	return nil
}

func main() {
	flag.Parse()
	nodes := strings.Split(*addresses, ",")
	var sent atomic.Int64
	var running sync.WaitGroup
	began := time.Now()
	for i := 0; i < *clients; i++ {
		running.Add(1)
		go func(address string) {
			defer running.Done()
			if err := send(address, &sent); err != nil {
				log.Fatal(err)
			}
		}(nodes[i%len(nodes)])
	}
	running.Wait()
	fmt.Println(float64(*requests) / time.Since(began).Seconds())
}
