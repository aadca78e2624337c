package upstream

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

// fixedStream is a response that states a length, and whose body comes from r.
func fixedStream(length int, r io.Reader) *Stream {
	s := &Stream{Head: http1.Response{Status: 200, Body: http1.Fixed, Length: int64(length)}}
	s.Body.Reset(bufio.NewReaderSize(r, 16), &s.Head)
	return s
}

// pacedReader yields 100 bytes after each gap.
type pacedReader struct{ gap time.Duration }

func (r pacedReader) Read(p []byte) (int, error) {
	<-time.After(r.gap)
	return min(len(p), 100), nil
}

func TestGather(t *testing.T) {
	for name, c := range map[string]struct {
		gap  time.Duration
		sent int64
		want []int
		end  error
	}{
		"a fast body fills the buffer":        {time.Millisecond, 500, []int{300, 200}, io.EOF},
		"a slow body is passed on as it goes": {time.Second, 500, []int{100, 100, 100, 100, 100}, io.EOF},
		"a cut body keeps what has arrived":   {time.Millisecond, 400, []int{300, 100}, io.ErrUnexpectedEOF},
	} {
		t.Run(name, func(t *testing.T) {
			clocktest.Virtual(t, func(t *testing.T) {
				s := fixedStream(500, io.LimitReader(pacedReader{c.gap}, c.sent))
				var sizes []int
				var err error
				for err == nil {
					var n int
					n, err = s.Gather(make([]byte, 300))
					sizes = append(sizes, n)
				}
				if !slices.Equal(sizes, c.want) || !errors.Is(err, c.end) {
					t.Errorf("read %v and then %v, want %v and %v", sizes, err, c.want, c.end)
				}
			})
		})
	}
}

func gzipOfSize(size int) []byte {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, _ = io.WriteString(z, strings.Repeat("receipt!", size/8))
	_ = z.Close()
	return packed.Bytes()
}

// The size at the end of a gzip body is only that of its last member.
func TestInflateHoldsExactlyWhatFits(t *testing.T) {
	const most = 256 << 10
	for name, c := range map[string]struct {
		members  []int
		inflated bool
	}{
		"small":                  {[]int{800}, true},
		"at the limit":           {[]int{most}, true},
		"over the limit":         {[]int{most + 8}, false},
		"two members that fit":   {[]int{most - 800, 800}, true},
		"two members that don't": {[]int{most, 800}, false},
	} {
		t.Run(name, func(t *testing.T) {
			var packed []byte
			size := 0
			for _, member := range c.members {
				packed = append(packed, gzipOfSize(member)...)
				size += member
			}
			want := packed
			if c.inflated {
				want = bytes.Repeat([]byte("receipt!"), size/8)
			}
			s := fixedStream(len(packed), bytes.NewReader(packed))
			err := s.Inflate(s.PlainHead(), nil, most, true, &Ratio{}, &memlimit.Claim{Of: &memlimit.Memory{Size: 1 << 30}})
			if err != nil || !s.Whole || !bytes.Equal(s.Held, want) {
				t.Errorf("holds %d bytes, want %d; error %v", len(s.Held), len(want), err)
			}
		})
	}
}
