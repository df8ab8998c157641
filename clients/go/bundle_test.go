package multiraft

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// connectToBundlingNode starts a node that returns the query of each request as its value. In a
// bundle it does so in reverse order, and omits the responses whose status is 0.
func connectToBundlingNode(t *testing.T, statusOf func(number int) int) (*Client, *atomic.Int32) {
	var bundles atomic.Int32
	n := newNode(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/bundle" {
			fmt.Fprint(w, r.URL.RawQuery)
			return
		}
		bundles.Add(1)
		var queries []string
		for reader := bufio.NewReader(r.Body); ; {
			part, err := http.ReadRequest(reader)
			if err != nil {
				break
			}
			queries = append(queries, part.URL.RawQuery)
		}
		w.Header().Set("Content-Type", bundleType)
		for number := len(queries) - 1; number >= 0; number-- {
			if status := statusOf(number); status != 0 {
				fmt.Fprintf(w, "%d %d 0 %d\r\n%s", number, status, len(queries[number]), queries[number])
				w.(http.Flusher).Flush()
			}
		}
	})
	n.intercept = func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Multiraft-Bundles", "true")
		return false
	}
	n.Start()
	return open(t, []string{n.address}), &bundles
}

// readConcurrently checks that each call gets the value of its own key, unless it was cancelled.
func readConcurrently(t *testing.T, db *Client, cancels bool) {
	var readers sync.WaitGroup
	for i := 0; i < 100; i++ {
		key, isCancelled := fmt.Sprint(i), cancels && i%2 == 0
		readers.Add(1)
		go func() {
			defer readers.Done()
			ctx, cancel := context.WithCancel(background)
			defer cancel()
			if isCancelled {
				time.AfterFunc(time.Duration(rand.Intn(2000))*time.Microsecond, cancel)
			}
			item, err := db.Get(ctx, key)
			if (err != nil && !isCancelled) || (err == nil && "&"+item.Text() != parameter("key", key)) {
				t.Error(key, item, err)
			}
		}()
	}
	readers.Wait()
}

func TestCallsInBundlesGetTheirOwnResponses(t *testing.T) {
	for name, statusOf := range map[string]func(int) int{
		"served":    func(int) int { return http.StatusOK },
		"too large": func(number int) int { return []int{200, 413}[number%2] },
		"missing":   func(number int) int { return []int{0, 200}[number%2] },
	} {
		statusOf := statusOf
		t.Run(name, func(t *testing.T) {
			db, bundles := connectToBundlingNode(t, statusOf)
			read(t, db)
			eventually(t, "a bundle was sent", func() bool {
				readConcurrently(t, db, false)
				return bundles.Load() > 0
			})
			// A cancelled call must not block the reader of its bundle (pingcap/tidb#70160).
			for round := 0; round < 5; round++ {
				readConcurrently(t, db, true)
			}
			b := &db.caller.cluster.addresses[0].bundler
			b.mutex.Lock()
			defer b.mutex.Unlock()
			if b.openAttempts != 0 {
				t.Error(b.openAttempts, "attempts still count as open, so a lone call would wait")
			}
		})
	}
}

func FuzzPart(f *testing.F) {
	for _, text := range []string{"1 200 9 2\r\nETag: 7\r\nab", "0 204 0 0\r\n", "0 200 0 999999999\r\n", "0 200 2 0\r\n:\n", "1 2 3\r\n"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		reader := bufio.NewReaderSize(strings.NewReader(text), 32)
		_, part, err := readPart(reader)
		if err != nil {
			return
		}
		rest, _ := io.ReadAll(reader)
		if _, after, _ := strings.Cut(text, "\n"); after != part.lines+string(part.body)+string(rest) {
			t.Fatalf("%q has lost or gained bytes: %+v", text, part)
		}
		if etag := part.field("Etag"); strings.Contains(etag, "\n") {
			t.Fatalf("the header %q spans lines", etag)
		}
	})
}
