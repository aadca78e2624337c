package websocket

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	gorilla "github.com/gorilla/websocket"
)

// tape is a connection whose peer has sent everything already.
type tape struct {
	net.Conn
	http.ResponseWriter
	in        io.Reader
	handshake bool // the next write is a client's, and gets its response
}

func (c *tape) Read(p []byte) (int, error)       { return c.in.Read(p) }
func (c *tape) SetDeadline(time.Time) error      { return nil }
func (c *tape) SetWriteDeadline(time.Time) error { return nil }

func (c *tape) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return c, bufio.NewReadWriter(bufio.NewReader(c), bufio.NewWriter(c)), nil
}

func (c *tape) Write(p []byte) (int, error) {
	if c.handshake {
		r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(p)))
		if err != nil {
			return 0, err
		}
		head := "HTTP/1.1 101 \r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: " + Accept([]byte(r.Header.Get("Sec-WebSocket-Key"))) + "\r\n\r\n"
		c.in, c.handshake = io.MultiReader(strings.NewReader(head), c.in), false
	}
	return len(p), nil
}

// event is a message or a control frame.
type event struct {
	op      Opcode
	payload string
}

// How a stream ends.
const (
	endCut       = "cut"
	endClosed    = "closed"
	endMalformed = "malformed"
	endTooBig    = "too big"
)

// theirs is what gorilla/websocket reads.
func theirs(t *testing.T, stream []byte, fromClient bool, most int) (events []event, end string) {
	t.Helper()
	conn := &tape{in: bytes.NewReader(stream), handshake: !fromClient, ResponseWriter: httptest.NewRecorder()}
	var c *gorilla.Conn
	var err error
	if fromClient {
		c, err = new(gorilla.Upgrader).Upgrade(conn, &http.Request{Method: http.MethodGet, Header: http.Header{
			"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"AAAAAAAAAAAAAAAAAAAAAA=="},
		}}, nil)
	} else {
		dialer := gorilla.Dialer{NetDial: func(_, _ string) (net.Conn, error) { return conn, nil }}
		c, _, err = dialer.Dial("ws://tape", nil) //nolint:bodyclose // the socket owns it
	}
	if err != nil {
		t.Fatal(err)
	}
	note := func(op Opcode, payload string) error { events = append(events, event{op, payload}); return nil }
	c.SetReadLimit(int64(most))
	c.SetPingHandler(func(p string) error { return note(Ping, p) })
	c.SetPongHandler(func(p string) error { return note(Pong, p) })
	c.SetCloseHandler(func(code int, reason string) error {
		end = endClosed
		return note(Close, string(gorilla.FormatCloseMessage(code, reason)))
	})
	for {
		op, payload, err := c.ReadMessage()
		switch {
		case err == nil:
			events = append(events, event{Opcode(op), string(payload)})
		case end != "":
			return events, end
		case errors.Is(err, gorilla.ErrReadLimit):
			return events, endTooBig
		case errors.Is(err, io.EOF), gorilla.IsCloseError(err, gorilla.CloseAbnormalClosure):
			return events, endCut
		default:
			return events, endMalformed
		}
	}
}

// pieces returns at most size() bytes for each read.
type pieces struct {
	rest []byte
	size func() int
}

func (s *pieces) Read(p []byte) (int, error) {
	if len(s.rest) == 0 {
		return 0, io.EOF
	}
	n := copy(p, s.rest[:min(len(s.rest), s.size())])
	s.rest = s.rest[n:]
	return n, nil
}

// ours is what r reads, and the stream that a relay makes of it.
func ours(r *Reader, src io.Reader, most int) (events []event, end string, relayed []byte) {
	var out bytes.Buffer
	w := Writer{To: &out, ToServer: r.FromClient}
	for end == "" {
		m, ok, violation := r.Next(most)
		switch {
		case violation != nil:
			end = map[int]string{ProtocolError: endMalformed, TooBig: endTooBig}[violation.Code]
		case ok:
			events = append(events, event{m.Opcode, string(m.Payload)})
			w.Send(m)
			if m.Opcode == Close {
				end = endClosed
			}
		case r.Fill(src) != nil:
			end = endCut
		}
	}
	return events, end, out.Bytes()
}

// compare reads a stream of which early bytes came with the handshake.
func compare(t *testing.T, stream []byte, fromClient bool, most, early int, size func() int) {
	t.Helper()
	r := &Reader{FromClient: fromClient}
	r.Unread(stream[:early])
	got, end, relayed := ours(r, &pieces{stream[early:], size}, most)
	want, wantEnd := theirs(t, stream, fromClient, most)
	if again, _ := theirs(t, relayed, fromClient, most); end != endMalformed && !reflect.DeepEqual(again, want) {
		t.Fatalf("relayed as %.40v, want %.40v", again, want)
	}
	rest := r.buf[r.next:]
	header, length := parseLength(rest)
	switch {
	case end == endCut && header == 0 && len(rest) >= 2:
		wantEnd = endCut // gorilla judges a header before it is complete
	case end == endMalformed && Opcode(rest[0]&0x0f) == Close && length == 1:
		// Half a close code violates §5.5.1; gorilla takes it for none.
		want, wantEnd = want[:min(len(want), len(got))], endMalformed
	case end == endMalformed && wantEnd == endTooBig && length >= 1<<63:
		wantEnd = endMalformed // two faults in one header
	case end == endClosed && wantEnd == endMalformed:
		// The text of a close frame is for the endpoint to judge, and gorilla does not know 1014.
		code, reason := Message{Payload: []byte(got[len(got)-1].payload)}.Status()
		if !utf8.Valid(reason) || code == 1014 {
			got, end = got[:len(got)-1], endMalformed
		}
	}
	if end != wantEnd || (len(got)+len(want) > 0 && !reflect.DeepEqual(got, want)) {
		t.Fatalf("got %.40v, %s; want %.40v, %s", got, end, want, wantEnd)
	}
}

// traffic is valid frames with payloads of about these sizes, and control frames between fragments.
func traffic(rng *rand.Rand, fromClient bool, sizes ...int) (stream []byte) {
	add := func(op Opcode, final bool, payload []byte) {
		var key *[4]byte
		if fromClient {
			key = &[4]byte{byte(rng.Uint32()), 2, byte(rng.Uint32()), 4}
			Mask(payload, *key)
		}
		stream = append(AppendHeader(stream, op, final, len(payload), key), payload...)
	}
	filled := func(n int) []byte {
		p := make([]byte, n)
		for i := range p {
			p[i] = byte(rng.Uint32())
		}
		return p
	}
	for range 1 + rng.IntN(4) {
		for op, final := Text+Opcode(rng.IntN(2)), false; !final; op = Continuation {
			final = rng.IntN(2) == 0
			add(op, final, filled(sizes[rng.IntN(len(sizes))]+rng.IntN(3)))
			if rng.IntN(3) == 0 {
				add(Ping+Opcode(rng.IntN(2)), true, filled(rng.IntN(2)*maxControl))
			}
		}
	}
	add(Close, true, CloseFrame(4000, "done").Payload)
	return stream
}

func FuzzReader(f *testing.F) {
	for seed := range uint64(20) {
		f.Add(traffic(rand.New(rand.NewPCG(seed, 0)), seed%2 == 0, 0, 7, 125), seed%2 == 0, uint16(100*seed), seed)
	}
	f.Fuzz(func(t *testing.T, stream []byte, fromClient bool, most uint16, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 0))
		compare(t, stream, fromClient, int(most)+1, 0, func() int { return 1 })
		compare(t, stream, fromClient, int(most)+1, rng.IntN(len(stream)+1), func() int { return 1 + rng.IntN(1<<rng.IntN(12)) })
	})
}

func TestEverySplit(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		stream := traffic(rand.New(rand.NewPCG(seed, 1)), seed%2 == 0, 0, 7, 125)
		for at := range len(stream) + 1 {
			compare(t, stream, seed%2 == 0, 1<<20, at, func() int { return len(stream) })
			compare(t, stream[:at], seed%2 == 0, 1<<20, 0, func() int { return len(stream) })
		}
	}
}

// The sizes are those at which a header or the buffer changes.
func TestLargeFrames(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 2))
		stream := traffic(rng, seed%2 == 0, 0, minBuffer-9, minBuffer-5, maxKept-5, piece-1, 1<<16-1)
		compare(t, stream, seed%2 == 0, 1<<(16+seed%5), rng.IntN(min(len(stream), 5000)), func() int { return 1 + rng.IntN(1<<rng.IntN(18)) })
	}
}

func TestRFC6455(t *testing.T) {
	for name, row := range map[string]struct {
		stream     string
		fromClient bool
		end        string
		want       []event
	}{
		"masked (§5.7)":             {"\x81\x85\x37\xfa\x21\x3d\x7f\x9f\x4d\x51\x58", true, endCut, []event{{Text, "Hello"}}},
		"ping between fragments":    {"\x01\x03Hel\x89\x00\x80\x02lo", false, endCut, []event{{Ping, ""}, {Text, "Hello"}}},
		"client without a mask":     {"\x81\x00", true, endMalformed, nil},
		"server with a mask":        {"\x81\x80abcd", false, endMalformed, nil},
		"RSV1":                      {"\xc1\x00", false, endMalformed, nil},
		"RSV2":                      {"\xa1\x00", false, endMalformed, nil},
		"RSV3":                      {"\x91\x00", false, endMalformed, nil},
		"reserved data opcode":      {"\x83\x00", false, endMalformed, nil},
		"reserved control opcode":   {"\x8b\x00", false, endMalformed, nil},
		"fragmented ping":           {"\x09\x00", false, endMalformed, nil},
		"ping of 126 bytes":         {"\x89\x7e\x00\x7e", false, endMalformed, nil},
		"ping with a longer length": {"\x89\x7e\x00\x01a", false, endMalformed, nil},
		"half a close code":         {"\x88\x01a", false, endMalformed, nil},
		"continuation of nothing":   {"\x80\x00", false, endMalformed, nil},
		"message within a message":  {"\x01\x00\x81\x00", false, endMalformed, nil},
		"fragments beyond the size": {"\x01\x03Hel\x80\x03", false, endTooBig, nil},
		"length with the top bit":   {"\x82\x7f\xff\xff\xff\xff\xff\xff\xff\xff", false, endTooBig, nil},
	} {
		got, end, _ := ours(&Reader{FromClient: row.fromClient}, strings.NewReader(row.stream), 5)
		if end != row.end || !reflect.DeepEqual(got, row.want) {
			t.Errorf("%s: got %v, %s", name, got, end)
		}
	}
}
