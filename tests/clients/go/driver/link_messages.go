// Counts the requests that cross a link.

package main

import (
	"bufio"
	"encoding/binary"
	"io"
	"net/http"
	"sync/atomic"
)

const http2Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// countMessages reads all that a client sends on one connection, and counts its gRPC messages or HTTP/1 requests.
func countMessages(sent io.Reader, count *atomic.Int64) {
	reader := bufio.NewReader(sent)
	defer io.Copy(io.Discard, reader)
	if start, _ := reader.Peek(len(http2Preface)); string(start) == http2Preface {
		reader.Discard(len(http2Preface))
		countGrpcMessages(reader, count)
		return
	}
	for {
		request, err := http.ReadRequest(reader)
		if err != nil {
			return
		}
		count.Add(1)
		io.Copy(io.Discard, request.Body)
	}
}

func countGrpcMessages(reader io.Reader, count *atomic.Int64) {
	const frameHeadBytes, dataFrame, prefixBytes = 9, 0, 5
	incomplete := map[uint32][]byte{} // by stream
	head := make([]byte, frameHeadBytes)
	for {
		if _, err := io.ReadFull(reader, head); err != nil {
			return
		}
		payload := make([]byte, binary.BigEndian.Uint32(head)>>8)
		if _, err := io.ReadFull(reader, payload); err != nil {
			return
		}
		if head[3] != dataFrame {
			continue
		}
		stream := binary.BigEndian.Uint32(head[5:])
		data := append(incomplete[stream], payload...)
		for len(data) >= prefixBytes && len(data) >= prefixBytes+int(binary.BigEndian.Uint32(data[1:])) {
			data = data[prefixBytes+binary.BigEndian.Uint32(data[1:]):]
			count.Add(1)
		}
		incomplete[stream] = data
	}
}
