package multiraft

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const responseBytesMax = 128 << 20

type request struct {
	method, target string
	header         http.Header
	body           []byte
	result         any  // If not nil, receives the JSON body of a successful response.
	isWrite        bool // The request gets an idempotency key.
	isStream       bool // The body of a successful response is left open.
	isAnonymous    bool // The token is not sent.
	isRenewal      bool // The request renews a lock.
}

// attempt is the result of sending a request to one endpoint.
type attempt struct {
	endpoint  *endpoint
	status    int // 0 unless a node has responded.
	header    http.Header
	body      []byte
	stream    *timedBody
	err       *Error
	isInDoubt bool // The request may have been applied although it has failed.
}

// transport sends single attempts. It follows no redirect and uses no proxy of the environment,
// so the token goes only to the endpoint that the caller has chosen.
type transport struct {
	scheme        string
	authorization []string
	http          *http.Transport
	connections   closerSet
	lifetime      context.Context
	endLifetime   context.CancelFunc
}

func newTransport(scheme, token string, config *tls.Config) *transport {
	t := &transport{scheme: scheme}
	if token != "" {
		t.authorization = []string{"Bearer " + token}
	}
	t.lifetime, t.endLifetime = context.WithCancel(context.Background())
	t.http = &http.Transport{
		DialContext:         t.dial,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: 10 * time.Second,
		IdleConnTimeout:     50 * time.Second,
		MaxIdleConnsPerHost: 256,
		DisableCompression:  true,
	}
	return t
}

func (t *transport) close() {
	t.endLifetime()
	_ = t.connections.closeAll() // A connection that cannot be closed is already gone.
}

type trackedConn struct {
	net.Conn
	set *closerSet
}

func (c trackedConn) Close() error {
	c.set.remove(c.Conn)
	return c.Conn.Close()
}

// dial tracks its connections, because net/http can close only the idle ones.
func (t *transport) dial(_ context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: 10 * time.Second}).DialContext(t.lifetime, network, address)
	if err != nil {
		return nil, err
	}
	if !t.connections.add(conn, conn.Close) {
		conn.Close()
		return nil, net.ErrClosed
	}
	return trackedConn{conn, &t.connections}, nil
}

// timedBody cancels its request if a read gets no data for the time of silence.
type timedBody struct {
	source  io.ReadCloser
	silence time.Duration
	timer   *time.Timer
	cancel  context.CancelFunc
}

func (b *timedBody) Read(buffer []byte) (int, error) {
	b.timer.Reset(b.silence)
	defer b.timer.Stop()
	return b.source.Read(buffer)
}

func (b *timedBody) close() {
	b.source.Close()
	b.cancel()
}

// send gives up after the time of silence without data, and at the deadline.
func (t *transport) send(ctx context.Context, to *endpoint, r *request, silence time.Duration, deadline time.Time) (a attempt) {
	a.endpoint = to
	var cancel context.CancelFunc
	if r.isStream {
		ctx, cancel = context.WithCancel(ctx)
		silence = shorter(silence, time.Until(deadline))
	} else {
		ctx, cancel = context.WithDeadline(ctx, deadline)
	}
	body := &timedBody{http.NoBody, silence, time.AfterFunc(silence, cancel), cancel}
	var sends atomic.Int32
	if r.isWrite {
		count := func(httptrace.GotConnInfo) { sends.Add(1) }
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: count})
	}
	response, err := t.roundTrip(ctx, to.address, r)
	body.timer.Stop()
	if err == nil {
		body.source, a.header = response.Body, response.Header
		if r.isStream && response.StatusCode == http.StatusOK && isFromNode(a.header) {
			a.status, a.stream = response.StatusCode, body
			return a
		}
		if response.ContentLength != 0 {
			a.body, err = io.ReadAll(io.LimitReader(body, responseBytesMax+1))
		}
	}
	defer body.close()
	if err != nil {
		a.err, a.isInDoubt = networkError(to.address, err, ctx.Err() != nil), sends.Load() > 0
		return a
	}
	a.interpret(response.StatusCode, r.result)
	// If net/http has tried a second connection, we cannot tell what the first one has carried.
	a.isInDoubt = a.isInDoubt || sends.Load() > 1
	return a
}

func (t *transport) roundTrip(ctx context.Context, address string, r *request) (*http.Response, error) {
	url := t.scheme + "://" + address + r.target
	message, err := http.NewRequestWithContext(ctx, r.method, url, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	for name, values := range r.header {
		message.Header[name] = values
	}
	if t.authorization != nil && !r.isAnonymous {
		message.Header["Authorization"] = t.authorization
	}
	return t.http.RoundTrip(message)
}

func isFromNode(header http.Header) bool { return header["Multiraft-Served-By"] != nil }

// interpret believes only a node. The page of a proxy says nothing about a key or a write.
func (a *attempt) interpret(status int, result any) {
	var problem struct{ Code, Detail, Outcome string }
	switch {
	case !isFromNode(a.header) || len(a.body) > responseBytesMax:
	case status/100 == 2:
		if result == nil || json.Unmarshal(a.body, result) == nil {
			a.status = status
			return
		}
	case strings.HasPrefix(a.header.Get("Content-Type"), "application/problem+json") &&
		json.Unmarshal(a.body, &problem) == nil && problem.Code != "":
		a.status = status
		a.err = &Error{kindOf(status), problem.Code, problem.Detail, a.header.Get("X-Request-Id"), nil}
		// A request that is refused before it is routed has no outcome.
		isRefusal := problem.Outcome == "" && (status < 500 || status == http.StatusServiceUnavailable)
		a.isInDoubt = problem.Outcome != "not_applied" && !isRefusal
		return
	}
	a.isInDoubt = true
	a.err = unavailable("not_a_node", fmt.Sprintf(
		"%s returned HTTP status %d, but not the response of a node; check the address and any proxy",
		a.endpoint.address, status))
}

func (a *attempt) retryAfter() time.Duration {
	seconds, _ := strconv.ParseUint(a.header.Get("Retry-After"), 10, 16)
	return time.Duration(seconds) * time.Second
}

func kindOf(status int) error {
	switch status {
	case http.StatusUnauthorized:
		return ErrUnauthenticated
	case http.StatusForbidden:
		return ErrForbidden
	case http.StatusGone:
		return ErrCompacted
	case http.StatusPreconditionFailed:
		return ErrConditionFailed
	case http.StatusRequestTimeout, http.StatusMisdirectedRequest, http.StatusTooManyRequests:
		return ErrUnavailable
	}
	if status/100 == 4 {
		return ErrInvalidRequest
	}
	return ErrUnavailable
}

func networkError(address string, err error, hasTimedOut bool) *Error {
	if hasTimedOut {
		return unavailable("no_response", address+" did not respond in time")
	}
	code, advice := "connection_lost", "the connection broke"
	operation := &net.OpError{}
	errors.As(err, &operation)
	switch {
	case operation.Op == "dial":
		code, advice = "unreachable", "cannot connect; check the address and that the node is running"
	case operation.Op == "remote error":
		code, advice = "tls", "the node refused the TLS connection; check the client certificate"
	case errors.As(err, &x509.UnknownAuthorityError{}), errors.As(err, &x509.CertificateInvalidError{}):
		code, advice = "tls", "cannot verify the certificate; check that the CA is the cluster's ca.crt"
	case errors.As(err, &x509.HostnameError{}):
		code, advice = "tls", "the certificate does not name this address; add it to -tls_names"
	case errors.As(err, &tls.RecordHeaderError{}):
		code, advice = "tls", "the server does not use TLS, which a token, a CA or https:// selects"
	}
	failure := unavailable(code, fmt.Sprintf("%s: %s: %v", address, advice, err))
	failure.cause = err
	return failure
}
