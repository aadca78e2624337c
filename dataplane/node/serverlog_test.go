package node

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMalformedRequestLogsNoToken(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	b := start(t, func(o *Options) { o.Log = slog.NewTextHandler(file, &slog.HandlerOptions{Level: slog.LevelDebug}) })
	const line = "POST /up/x HTTP/1.1\r\n"
	for _, head := range []string{
		line + "X-Proxy-Token: s3cret\r", line + "X-Proxy-Token s3cret", line + "X-Proxy-Token: s3cret\x00", line + " X-Proxy-Token: s3cret",
		line + "Bearer s3cret: x", line + "Content-Length: s3cret", line + "Transfer-Encoding: s3cret", line + "Trailer: s3cret\x01",
		"GET /up/x?key=s3cret", "GET /up/x?a=b key=s3cret HTTP/1.1", "GET http://a:s3cret/ HTTP/1.1",
	} {
		conn, dialErr := new(net.Dialer).DialContext(t.Context(), "tcp", b.Addr().String())
		if dialErr != nil {
			t.Fatal(dialErr)
		}
		fmt.Fprint(conn, head, "\r\nHost: localhost\r\nConnection: close\r\n\r\n")
		_, _ = io.Copy(io.Discard, conn)
		_ = conn.Close()
	}
	if err = b.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	log, _ := os.ReadFile(file.Name())
	if strings.Contains(string(log), "s3cret") || !strings.Contains(string(log), "msg=connection") {
		t.Errorf("want the faults without the token:\n%s", log)
	}
}
