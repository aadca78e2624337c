// Package localtoken lets the operator's own commands find the admin token that a controller on this
// machine has generated.
//
// The token is a file in the data directory. While the controller runs, a note with its address lies
// beside that file, and in the user's configuration folder. The token goes only to the address in such a
// note, and no path is ever taken from a server.
package localtoken

import (
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"apiproxy.internal/shared/files/durable"
	"apiproxy.internal/shared/files/plain"
)

// File is the token's name in the data directory.
const File = "admin-token"

const noteFile = "running.json"

// serviceDirs are the data directories of the Debian services, whose users have no configuration folder.
var serviceDirs = []string{"/var/lib/api-proxy/run/controller", "/var/lib/api-proxy/controlplane"}

// note describes a running controller.
type note struct {
	Listen  netip.AddrPort `json:"listen"`
	PID     int            `json:"pid"`
	DataDir string         `json:"data_dir"`
}

// userNote is the path of the note for a port; empty if the user has no configuration folder.
func userNote(port string) string {
	folder, err := os.UserConfigDir()
	if err != nil {
		return ""
	}
	return filepath.Join(folder, "apiproxy", "running-"+port+".json")
}

// Announce writes the notes of a controller that listens at an address, and returns the function that
// removes them. The error tells only of the note in the data directory, because a service may have no
// writable home.
func Announce(dataDir string, listen netip.AddrPort) (withdraw func(), err error) {
	dataDir, err = filepath.Abs(dataDir)
	if err != nil {
		return func() {}, err
	}
	text, _ := json.Marshal(note{Listen: listen, PID: os.Getpid(), DataDir: dataDir}) // These types can be encoded.
	paths := []string{filepath.Join(dataDir, noteFile)}
	if path := userNote(strconv.Itoa(int(listen.Port()))); path != "" && os.MkdirAll(filepath.Dir(path), 0o700) == nil {
		_ = durable.Write(path, text, 0o600)
		paths = append(paths, path)
	}
	return func() {
		for _, path := range paths {
			_ = os.Remove(path) // Find ignores a note whose process has ended.
		}
	}, durable.Write(paths[0], text, 0o600)
}

// Find returns the token of this machine's controller at a URL, and the address to connect to. Another
// program may hold the same port under another loopback address, so a name must not be resolved again.
// The token is empty if there is no such controller, or if this user may not read its files.
func Find(server *url.URL) (token, address string) {
	port := server.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[server.Scheme]
	}
	notes := []note{readNote(userNote(port))}
	for _, dir := range serviceDirs {
		n := readNote(filepath.Join(dir, noteFile))
		n.DataDir = dir // A service's user must not choose the file that root reads.
		notes = append(notes, n)
	}
	for _, n := range notes {
		host, matches := n.hostFor(server.Hostname())
		if !matches || strconv.Itoa(int(n.Listen.Port())) != port || !isRunning(n.PID) {
			continue
		}
		token = readToken(n.DataDir)
		if token != "" {
			return token, net.JoinHostPort(host.String(), port)
		}
	}
	return "", ""
}

// readNote returns the zero note, which matches no server, after an error.
func readNote(path string) (n note) {
	text, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(text, &n) != nil {
		return note{}
	}
	return n
}

// hostFor returns the controller's address that a URL's host means, if it means one.
func (n note) hostFor(name string) (host netip.Addr, matches bool) {
	own := n.Listen.Addr().Unmap()
	if own.IsUnspecified() {
		own = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	named, _ := netip.ParseAddr(name)
	isLoopbackName := named.IsLoopback() || named.IsUnspecified() || strings.EqualFold(name, "localhost")
	return own, own.IsValid() && (named == own || (own.IsLoopback() && isLoopbackName))
}

// isRunning keeps the note of a crashed controller from sending its token to the port's next owner.
func isRunning(pid int) bool {
	if pid <= 0 {
		return false
	}
	err := syscall.Kill(pid, 0)
	return err == nil || errors.Is(err, syscall.EPERM)
}

// readToken follows no link out of the directory.
func readToken(dataDir string) string {
	root, err := os.OpenRoot(dataDir)
	if err != nil {
		return ""
	}
	defer func() { _ = root.Close() }()
	text, _ := fs.ReadFile(root.FS(), File)
	return plain.Trim(string(text))
}
