package multiraft

import (
	"encoding/pem"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestChangedFilesAreReadAndInvalidOnesAreIgnored(t *testing.T) {
	var token atomic.Value
	n := newNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+token.Load().(string) {
			refuse(w, http.StatusUnauthorized, "unauthenticated")
		}
	})
	n.StartTLS()
	tokenFile, caFile := filepath.Join(t.TempDir(), "token"), filepath.Join(t.TempDir(), "ca.crt")
	write := func(path, text string) { check(t, os.WriteFile(path, []byte(text), 0o600)) }
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: n.Certificate().Raw}))
	write(caFile, ca)
	write(tokenFile, "old")
	db := open(t, []string{n.address}, WithCA(caFile), WithTokenFile(tokenFile))
	files := db.caller.pool.files
	for _, valid := range []string{"old", "new"} {
		token.Store(valid)
		write(tokenFile, valid)
		read(t, db)
	}
	awaitDiscovery(t, db)

	before := files.current.Load()
	check(t, os.Remove(tokenFile))
	write(caFile, ca+ca[:100])
	if files.reload(); files.current.Load() != before {
		t.Error("a missing or incomplete file has changed the credentials")
	}

	connections := n.connections.Load()
	write(caFile, ca+ca)
	eventually(t, "the changed CA leads to a new connection", func() bool {
		read(t, db)
		return n.connections.Load() > connections
	})
}

var tokenFiles = map[string]string{
	"\ufeff\r\n one \r\ntwo\r\n":    "one",
	"# Comment\n\"one\"# Until May": "one",
	"'one'":                         "one",
	"one # Until May\n":             "one",
	"one#two":                       "",
	"one\ntwo words":                "",
	"\"one":                         "",
	"\"\"":                          "",
	"\xff\xfeo\x00n\x00e\x00":       "",
	"\n":                            "",
}

func TestTokenFilesAreReadLikeMultiraftctlDoes(t *testing.T) {
	for text, want := range tokenFiles {
		if token, err := parseTokenFile(text); token != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q, %v, want %q", text, token, err, want)
		}
	}
}

func FuzzTokenFile(f *testing.F) {
	for text := range tokenFiles {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		token, err := parseTokenFile(text)
		if (err == nil) != (token != "") || !strings.Contains(text, token) || strings.ContainsAny(token, " \r\n\"") {
			t.Fatalf("got %q, %v", token, err)
		}
	})
}

func FuzzTimeout(f *testing.F) {
	for _, text := range []string{"2", "90s", "1m30s", "1.5h", "0", "1.5", "1.5s", "25h", "0.5d1s", "-3s", "99999999999999999999"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if timeout, err := parseTimeout(text); err == nil {
			if again, _ := parseTimeout(timeout.String()); again != timeout || timeout < time.Second {
				t.Fatalf("got %v, and from that %v", timeout, again)
			}
		}
	})
}

func TestTimeoutOfTheEnvironmentAppliesUnlessAnOptionSetsOne(t *testing.T) {
	for text, seconds := range map[string]time.Duration{"": 30, "2": 2, "90s": 90, "1m30s": 90, "1.5h": 5400, "120000ms": 120, "1d": 86400, "1s0.5d": 43201} {
		t.Setenv("MULTIRAFTCTL_TIMEOUT", text)
		if got := open(t, nil).caller.timeout; got != seconds*time.Second {
			t.Errorf("%q: got %v", text, got)
		}
		if got := open(t, nil, WithTimeout(time.Hour)).caller.timeout; got != time.Hour {
			t.Errorf("%q with an option: got %v", text, got)
		}
	}
}
