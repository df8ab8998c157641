package multiraft

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A request with a larger body is an upload, which may take long on a slow link.
	smallBodyBytesMax = 8 << 10
	// An idle connection accepts this many bytes without blocking its writer.
	directWriteBytesMax = 12 << 10
	uploadPieceBytes    = 64 << 10
)

type request struct {
	method, target string
	header         string // Whole lines.
	body           []byte
	result         any      // If not nil, receives the JSON body of a successful response.
	epoch          epoch    // If not 0, the call fails once the client has left this epoch.
	avoid          *address // The call prefers any other address.
	isWrite        bool     // The request gets an idempotency key.
	stamp          *stamp   // A call that ends in doubt sets it, and a later one continues it.
	isNew          bool     // The stamp was made in advance, and no earlier call has sent it.
	isLongWork     bool     // A healthy node may need any time for it.
	isStream       bool     // The body of a successful response is left open.
	isAnonymous    bool     // The token is not sent.
	isProbe        bool     // Its connection is kept only if there is no other.
	isRenewal      bool     // Its hedges need no token.
	mayBeBundled   bool     // It concerns single keys, and has a small response.
	needsNoSlot    bool
	timeoutMin     time.Duration // Replaces a shorter timeout of the client.
}

func (r *request) isUpload() bool { return len(r.body) > smallBodyBytesMax }

// attempt is one HTTP request. Its connection or its bundle fills in the response and then sends the
// attempt to the channel done, unless the attempt was aborted before.
type attempt struct {
	route
	request     *request
	id          string
	head        []byte // Includes the body, unless the request is an upload.
	credentials *credentials
	done        chan<- *attempt
	startedAt   instant
	isReused    atomic.Bool // The connection has carried an earlier request.

	fitsBundle          bool
	commonAt, commonEnd int                    // The lines of head that a bundle sends only once.
	bundle              atomic.Pointer[bundle] // The one that carries this attempt. It changes only under the mutex.
	load                *bundle                // The one that this attempt carries.

	progressAt atomic.Int64 // The instant at which bytes were last sent or received.
	writer     sync.WaitGroup
	isWritten  atomic.Bool

	// Only the goroutine of the call uses these.
	isUploading bool
	queuedBytes int
	uploadTime  time.Duration

	mutex      sync.Mutex
	connection *connection
	cancelDial context.CancelFunc
	isSent     bool // The last byte may have left, so a node may act on the request.
	isEnded    bool

	response
}

// encode builds the head. The lines in extra are those that differ between attempts.
func (a *attempt) encode(extra []byte) {
	if body := a.request.body; a.request.isUpload() {
		a.head = a.encodeHead(extra, len(body), 0)
	} else {
		a.head = append(a.encodeHead(extra, len(body), len(body)), body...)
	}
}

// encodeHead returns a buffer that has room for spareBytes more.
func (a *attempt) encodeHead(extra []byte, bodyBytes, spareBytes int) []byte {
	r := a.request
	size := 288 + len(r.target) + len(r.header) + len(extra) + len(a.credentials.authorization) + spareBytes
	head := appendAll(make([]byte, 0, size), r.method, " ", r.target, " HTTP/1.1\r\n")
	a.commonAt = len(head)
	head = appendAll(head, "Host: ", a.to.String(), "\r\nUser-Agent: multiraft-go\r\nX-Request-Id: ", a.id, "\r\n")
	head = append(head, "Accept-Encoding: identity\r\n"...)
	if !r.isAnonymous {
		head = append(head, a.credentials.authorization...)
	}
	if a.clusterID != "" {
		head = appendAll(head, "Multiraft-Cluster: ", a.clusterID, "\r\n")
	}
	a.commonEnd = len(head)
	head = append(head, r.header...)
	if r.method == http.MethodPut || r.method == http.MethodPost || r.method == http.MethodPatch {
		head = appendNumber(head, "Content-Length: ", int64(bodyBytes))
	}
	return append(append(head, extra...), "\r\n"...)
}

func appendAll(buffer []byte, texts ...string) []byte {
	for _, text := range texts {
		buffer = append(buffer, text...)
	}
	return buffer
}

func appendNumber(buffer []byte, name string, number int64) []byte {
	return append(strconv.AppendInt(append(buffer, name...), number, 10), "\r\n"...)
}

func (a *attempt) isSmall() bool { return !a.request.isUpload() && len(a.head) <= directWriteBytesMax }

// write sends the request. It leaves failures to the reader of the connection, because a node that
// refuses an upload sends its reason before it closes the connection.
func (a *attempt) write(c *connection) {
	defer a.writer.Done()
	piece, rest := a.head, []byte(nil)
	if a.request.isUpload() {
		rest = a.request.body
	}
	for len(rest) > 0 || a.markSent() {
		if _, err := c.Write(piece); err != nil {
			_ = c.SetReadDeadline(time.Now().Add(time.Second))
			return
		}
		a.progressAt.Store(int64(clock()))
		if len(rest) == 0 {
			a.isWritten.Store(true)
			return
		}
		if piece = rest; len(piece) > uploadPieceBytes {
			piece = piece[:uploadPieceBytes]
		}
		rest = rest[len(piece):]
	}
}

func (a *attempt) progress() instant {
	at := instant(a.progressAt.Load())
	if b := a.bundle.Load(); b != nil {
		return longer(at, b.carrier.progress())
	}
	return at
}

// measureUpload counts acknowledgements as progress, because the kernel accepts an upload long
// before a slow link has carried it.
func (a *attempt) measureUpload(now instant) {
	a.mutex.Lock()
	c := a.connection
	a.mutex.Unlock()
	if c == nil {
		return
	}
	isWritten, queued := a.isWritten.Load(), sendQueueBytes(c.socket)
	if queued != a.queuedBytes {
		a.progressAt.Store(int64(now))
	}
	// The peer may delay its last acknowledgement.
	a.queuedBytes, a.isUploading = queued, !isWritten || queued > smallBodyBytesMax/2
	a.uploadTime = now - a.startedAt
}

// attach returns false if the attempt has been aborted while it was connecting.
func (a *attempt) attach(c *connection) bool {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.connection = c
	return !a.isEnded
}

// beginDial returns false if the attempt has been aborted.
func (a *attempt) beginDial(cancel context.CancelFunc) bool {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.cancelDial = cancel
	return !a.isEnded
}

func (a *attempt) markSent() bool {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.isSent = !a.isEnded
	return a.isSent
}

func (a *attempt) wasSent() bool {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	return a.isSent
}

// end returns false if the attempt has been aborted. After it, an abort spares the connection.
func (a *attempt) end() bool {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	wasOpen := !a.isEnded
	if wasOpen {
		a.markEnded()
	}
	return wasOpen
}

// markEnded needs the mutex.
func (a *attempt) markEnded() {
	if a.isEnded = true; a.fitsBundle {
		a.to.bundler.leave()
	}
}

// report hands over an attempt that has ended.
func (a *attempt) report() {
	if a.load != nil {
		a.load.finish()
	} else {
		a.done <- a
	}
}

// abort closes the connection of an open attempt, unless other members of its bundle need that. It
// returns false if the attempt has already ended, or if it was sent and evenIfSent is false. Such an
// attempt still arrives at its channel.
func (a *attempt) abort(evenIfSent bool) bool {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if a.isEnded || (a.isSent && !evenIfSent) {
		return false
	}
	a.markEnded()
	if b := a.bundle.Load(); b != nil {
		b.leave()
		return true
	}
	if a.cancelDial != nil {
		a.cancelDial()
	}
	if a.connection != nil {
		a.connection.close()
	}
	return true
}
