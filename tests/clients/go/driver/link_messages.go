// Counts the requests that cross a link.

package main

import (
	"bufio"
	"encoding/binary"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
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

// isUpkeep recognizes the calls with which the proxy probes a member or keeps a token alive there. Their number depends on how
// slowly the members answer, and so on the machine's load.
func isUpkeep(head *http2.MetaHeadersFrame) bool {
	fields := map[string]string{}
	for _, field := range head.Fields {
		fields[field.Name] = field.Value
	}
	return strings.Contains(fields["user-agent"], "gatehouse") && fields["x-gatehouse-for"] == "" &&
		slices.Contains([]string{"", "proxy"}, fields["x-gatehouse-purpose"]) &&
		slices.Contains([]string{"Range", "Status", "Txn"}, path.Base(fields[":path"]))
}

func countGrpcMessages(reader io.Reader, count *atomic.Int64) {
	const prefixBytes, tableBytes = 5, 4096
	framer := http2.NewFramer(nil, reader)
	framer.ReadMetaHeaders = hpack.NewDecoder(tableBytes, nil)
	incomplete := map[uint32][]byte{} // by stream, for those that count
	for {
		frame, err := framer.ReadFrame()
		if err != nil {
			return
		}
		stream := frame.Header().StreamID
		if head, ok := frame.(*http2.MetaHeadersFrame); ok && !isUpkeep(head) {
			incomplete[stream] = nil
		}
		data, counts := incomplete[stream]
		if body, ok := frame.(*http2.DataFrame); ok && counts {
			data = append(data, body.Data()...)
			for len(data) >= prefixBytes && len(data) >= prefixBytes+int(binary.BigEndian.Uint32(data[1:])) {
				data = data[prefixBytes+binary.BigEndian.Uint32(data[1:]):]
				count.Add(1)
			}
			incomplete[stream] = data
		}
	}
}
