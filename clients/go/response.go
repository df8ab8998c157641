package multiraft

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// response is the result of an attempt.
type response struct {
	// The connection sets these.
	status      int
	lines       string // Its headers.
	bundleLines string // Those of the response to its bundle.
	body        []byte
	stream      *stream
	hasOtherID  bool
	cause       error // Why no complete response has arrived.

	// attempt.interpret sets these.
	isFromNode     bool
	outcome        string       // That of a node's problem document.
	failure        failureCause // Set unless isFromNode.
	mayHaveArrived bool         // A node may have received the request.
	err            *Error
}

// field returns "" if the header is missing.
func (r *response) field(name string) string {
	value, _ := findField(r.lines, name)
	if value == "" {
		value, _ = findField(r.bundleLines, name)
	}
	return value
}

// number returns 0 if the header is missing or is not a number.
func (r *response) number(name string) (number int64) {
	if text := r.field(name); text != "" {
		number, _ = strconv.ParseInt(text, 10, 64)
	}
	return number
}

// isRefusalOfHead reports whether a node has refused a request before it could read its id.
func (r *response) isRefusalOfHead() bool {
	var problem struct{ Code string }
	_ = json.Unmarshal(r.body, &problem) // Any other body leaves the code empty.
	switch problem.Code {
	case "malformed_http", "target_too_long", "header_too_large", "bad_expectation", "timeout", "too_many_connections":
		return true
	}
	return false
}

// interpret trusts only a node. The page of a proxy says nothing about a key or a write.
func (a *attempt) interpret() {
	switch {
	case a.cause != nil:
		a.err = networkError(a.to, a.cause, a.connection != nil)
		// In TLS 1.3, a node refuses a client certificate only after the request was written.
		isRefused := a.err.Code == "tls" && !a.isReused.Load() && strings.Contains(a.cause.Error(), "certificate")
		a.failure, a.mayHaveArrived = causeBroken, a.wasSent() && !isRefused
		if a.connection == nil || a.err.Code == "tls" {
			a.failure = causeUnreachable
		}
	case a.hasOtherID && !a.acceptsOtherID:
		a.failure, a.mayHaveArrived = causeOtherRequest, true
		a.err = unavailable("connection_lost",
			a.to.String()+" returned the response to another request; check any proxy")
	case a.field("Multiraft-Served-By") != "" && a.decode():
		a.isFromNode, a.mayHaveArrived = true, true
	default:
		a.failure, a.mayHaveArrived = causeNotANode, a.wasSent()
		a.err = unavailable("not_a_node", fmt.Sprintf(
			"%v returned HTTP status %d, but not the response of a node; check the address and any proxy",
			a.to, a.status))
	}
}

// decode returns false if the body is not that of a node.
func (a *attempt) decode() bool {
	if a.status/100 == 2 {
		return a.request.result == nil || json.Unmarshal(a.body, a.request.result) == nil
	}
	var problem struct{ Code, Detail, Outcome string }
	if !strings.HasPrefix(a.field("Content-Type"), "application/problem+json") ||
		json.Unmarshal(a.body, &problem) != nil || problem.Code == "" {
		return false
	}
	a.err = &Error{Kind: kindOf(a.status, problem.Code), Code: problem.Code, Detail: problem.Detail, RequestID: a.field("X-Request-Id")}
	a.outcome = problem.Outcome
	return true
}

func noResponse(from fmt.Stringer) *Error {
	return unavailable("no_response", from.String()+" did not respond in time; check the node and the network")
}

func networkError(to *address, err error, wasConnected bool) *Error {
	if err == errEncoded {
		return unavailable("encoded_response", fmt.Sprintf(
			"%v: %v; turn off compression in the proxy, which ignores Accept-Encoding: identity", to, err))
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
	case !wasConnected:
		advice = "the connection broke during the TLS handshake"
	}
	failure := unavailable(code, fmt.Sprintf("%v: %s: %v", to, advice, err))
	failure.cause = err
	return failure
}
