package multiraft

import (
	"math/rand"
	"strings"
	"testing"
)

// Entry 7 has two changes, of which the first has an older ETag. A merged stream follows.
const eventStream = "id: 6\nevent: put\ndata: {\"key\":\"a\",\"value\":\"\",\"etag\":\"5\",\"index\":\"7\"}\n\n" +
	"id: 7\nevent: delete\ndata: {\"key_base64\":\"Yg==\",\"etag\":\"7\"}\n\n" +
	"event: put\ndata: {\"key\":\"c\",\"value\":\"\",\"etag\":\"9\"}\n\n" +
	"event: delete_span\ndata: {\"start\":\"d\",\"end_base64\":\"/w==\",\"etag\":\"9\"}\n\n" +
	"event: progress\ndata: {}\n\nid: 7.Yw.9\nevent: progress\ndata: {}\n\n"

func readEvents(text string) (position, keys string) {
	for reader := newEventReader(strings.NewReader(text)); ; {
		id, events, err := reader.next()
		if err != nil {
			return position, keys
		}
		position = id
		for _, event := range events {
			keys += event.Key + event.Start
		}
	}
}

func TestStreamThatBreaksAnywhereDeliversWhatItsPositionCovers(t *testing.T) {
	covered := map[string]string{"7": "ab", "7.Yw.9": "abcd"}
	for length := range eventStream {
		if position, keys := readEvents(eventStream[:length]); keys != covered[position] {
			t.Fatalf("after %d bytes: keys %q at position %q", length, keys, position)
		}
	}
	if _, keys := readEvents(eventStream); keys != "abcd" {
		t.Fatalf("the whole stream has the keys %q", keys)
	}
}

func FuzzEventReader(f *testing.F) {
	f.Add(eventStream, uint(100))
	random := rand.New(rand.NewSource(1))
	for i := 0; i < 50; i++ {
		head, tail := random.Intn(len(eventStream)), random.Intn(len(eventStream))
		f.Add(eventStream[:head]+eventStream[tail:], uint(random.Uint32()))
	}
	f.Fuzz(func(t *testing.T, text string, cut uint) {
		text = strings.ReplaceAll(text, "\r", "")
		_, all := readEvents(text)
		if _, some := readEvents(text[:cut%uint(len(text)+1)]); !strings.HasPrefix(all, some) {
			t.Fatalf("a part of the stream has the keys %q, but all of it has %q", some, all)
		}
	})
}
