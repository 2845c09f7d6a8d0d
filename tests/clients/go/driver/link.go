// Relays with a delay and a limited rate. ../../link.py describes them.

package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	chunkBytes     = 16 << 10
	chunksInFlight = 1024 // per connection and direction

	// Of a link with a queue.
	segmentBytes       = 1448
	receiveBufferBytes = 16 << 10
)

// queue is the time for which bytes can wait in the link, in order of arrival. It is set before any relay is opened.
var queue time.Duration

// limitBuffers leaves what does not fit into the queue with its sender, whose own buffer grows with the segment size.
// With the defaults of loopback, megabytes would wait between the two.
func limitBuffers(_, _ string, socket syscall.RawConn) (err error) {
	if queue == 0 {
		return nil
	}
	controlErr := socket.Control(func(fd uintptr) {
		err = errors.Join(syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, segmentBytes),
			syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, receiveBufferBytes))
	})
	return errors.Join(controlErr, err)
}

// A direction is one half of the link. All connections share its rate.
type direction struct {
	sync.Mutex
	delay, perByte time.Duration
	busyUntil      time.Time
}

func (d *direction) shape(roundTripMs, bitsPerSecond int64) {
	d.Lock()
	defer d.Unlock()
	d.delay, d.perByte = time.Duration(roundTripMs)*time.Millisecond/2, 0
	if bitsPerSecond > 0 {
		d.perByte = 8 * time.Second / time.Duration(bitsPerSecond)
	}
}

// transmit blocks until the bytes have left or fit into the queue, and returns the time at which they arrive.
func (d *direction) transmit(size int) time.Time {
	d.Lock()
	if now := time.Now(); d.busyUntil.Before(now) {
		d.busyUntil = now
	}
	d.busyUntil = d.busyUntil.Add(time.Duration(size) * d.perByte)
	sent, delay := d.busyUntil, d.delay
	d.Unlock()
	time.Sleep(time.Until(sent) - queue)
	return sent.Add(delay)
}

// A counter counts the bytes that are written to it.
type counter struct{ atomic.Int64 }

func (c *counter) Write(data []byte) (int, error) {
	c.Add(int64(len(data)))
	return len(data), nil
}

// carry copies what it reads to meter. It delivers nothing while loss is locked. As with TCP, the bytes arrive afterward
// unless their sender has reset the connection.
func (d *direction) carry(from, to *net.TCPConn, meter io.Writer, loss *sync.RWMutex) {
	type chunk struct {
		data    []byte
		err     error
		arrival time.Time
	}
	chunks := make(chan *chunk, chunksInFlight)
	var reset atomic.Bool
	go func() {
		defer close(chunks)
		buffer := make([]byte, chunkBytes)
		if queue > 0 {
			buffer = buffer[:2*segmentBytes]
		}
		for {
			size, err := from.Read(buffer)
			meter.Write(buffer[:size])
			reset.Store(err != nil && err != io.EOF)
			chunks <- &chunk{bytes.Clone(buffer[:size]), err, d.transmit(size)}
			if err != nil {
				return
			}
		}
	}()
	for next := range chunks {
		time.Sleep(time.Until(next.arrival))
		lost := awaitDelivery(loss)
		if next.err == io.EOF {
			to.CloseWrite()
		} else if next.err != nil || (lost && reset.Load()) {
			abort(to)
		} else if _, err := to.Write(next.data); err != nil {
			abort(from)
		}
	}
}

// awaitDelivery returns whether it had to wait.
func awaitDelivery(loss *sync.RWMutex) bool {
	lost := !loss.TryRLock()
	if lost {
		loss.RLock()
	}
	loss.RUnlock()
	return lost
}

func abort(connection *net.TCPConn) {
	connection.SetLinger(0)
	connection.Close()
}

// A relay is the link's entrance to one server.
type relay struct {
	sync.Mutex
	listener    net.Listener // nil while connections are refused
	connections map[*net.TCPConn]bool
	bytes       counter      // that the server has sent
	messages    atomic.Int64 // that it was sent
	loss        sync.RWMutex // locked while packets are lost
}

var (
	outbound, inbound direction
	relays            sync.Map // by listening address
)

func relayAt(address string) *relay {
	found, _ := relays.LoadOrStore(address, &relay{connections: map[*net.TCPConn]bool{}})
	return found.(*relay)
}

func (r *relay) open(address, target string) error {
	listener, err := (&net.ListenConfig{Control: limitBuffers}).Listen(context.Background(), "tcp", address)
	if err != nil {
		return err
	}
	r.Lock()
	defer r.Unlock()
	r.listener = listener
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go r.serve(client.(*net.TCPConn), target)
		}
	}()
	return nil
}

func (r *relay) serve(client *net.TCPConn, target string) {
	r.Lock()
	r.connections[client] = true
	if r.listener == nil {
		abort(client)
	}
	r.Unlock()
	defer func() {
		r.Lock()
		defer r.Unlock()
		delete(r.connections, client)
		client.Close()
	}()
	// TCP's handshake takes a round trip.
	awaitDelivery(&r.loss)
	time.Sleep(time.Until(outbound.transmit(0)))
	time.Sleep(time.Until(inbound.transmit(0)))
	server, err := (&net.Dialer{Control: limitBuffers}).Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	sent, meter := io.Pipe()
	defer meter.Close()
	go countMessages(sent, &r.messages)
	var requests sync.WaitGroup
	requests.Go(func() { outbound.carry(client, server.(*net.TCPConn), meter, &r.loss) })
	inbound.carry(server.(*net.TCPConn), client, &r.bytes, &r.loss)
	requests.Wait()
}

func (r *relay) reset(refuse bool) {
	r.Lock()
	defer r.Unlock()
	if refuse && r.listener != nil {
		r.listener.Close()
		r.listener = nil
	}
	for connection := range r.connections {
		abort(connection)
	}
}

func controlLink(r request) (any, error) {
	switch r.Op {
	case "link-shape":
		outbound.shape(r.DelayMs, r.Rate)
		inbound.shape(r.DelayMs, r.Rate)
	case "link-queue":
		queue = time.Duration(r.DelayMs) * time.Millisecond
	case "link-open":
		return true, relayAt(r.Endpoint).open(r.Endpoint, r.Target)
	case "link-reset", "link-refuse":
		relayAt(r.Endpoint).reset(r.Op == "link-refuse")
	case "link-drop":
		relayAt(r.Endpoint).loss.Lock()
	case "link-deliver":
		relayAt(r.Endpoint).loss.Unlock()
	case "link-bytes":
		return relayAt(r.Endpoint).bytes.Load(), nil
	case "link-messages":
		return relayAt(r.Endpoint).messages.Load(), nil
	default:
		return nil, r.unknown()
	}
	return true, nil
}
