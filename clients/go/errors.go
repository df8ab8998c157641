package multiraft

import (
	"errors"
	"fmt"
	"strings"
)

// The kinds of errors. Test for them with [errors.Is].
var (
	// ErrConditionFailed means that the condition of a write was not met, so nothing was written.
	ErrConditionFailed = errors.New("condition failed")
	// ErrLockTaken means that another client holds a lock. Such an error is also an ErrConditionFailed.
	ErrLockTaken = errors.New("the lock is taken")
	// ErrLockLost means that a lock which a transaction requires has been lost or released. Such an
	// error is also an ErrConditionFailed.
	ErrLockLost = errors.New("the lock is lost")
	// ErrFeedInUse means that a feed belongs to another consumer, which FeedOptions.TakeOver replaces.
	// Such an error is also an ErrConditionFailed.
	ErrFeedInUse = errors.New("the feed is in use")
	// ErrFeedTakenOver means that another consumer, or a newer process of this one, has opened the
	// feed. Stop reading it. Such an error is also an ErrConditionFailed.
	ErrFeedTakenOver = errors.New("the feed was taken over")
	// ErrUnavailable means that the request was not served in time. A write was not applied.
	ErrUnavailable = errors.New("unavailable")
	// ErrOutcomeUnknown means that a write may have been applied, or may still be, at most once.
	// [RetryText] leads to its result.
	ErrOutcomeUnknown = errors.New("the write may or may not have been applied")
	// ErrUnauthenticated means that the token or certificate is missing or not valid.
	ErrUnauthenticated = errors.New("the token or client certificate was not accepted")
	// ErrForbidden means that the user lacks a grant.
	ErrForbidden = errors.New("forbidden")
	// ErrInvalidRequest means that an argument or a setting is wrong, so a retry does not help.
	ErrInvalidRequest = errors.New("invalid request")
	// ErrCompacted means that the cluster no longer has the changes that a watch or a feed needs.
	ErrCompacted = errors.New("compacted")
	// ErrSnapshotExpired means that the cluster has dropped a snapshot. Take a new one, and read it
	// from its start.
	ErrSnapshotExpired = errors.New("the snapshot has expired")
)

// Error is the type of the errors of this package. If a context has ended the call, the error
// wraps the error of that context.
type Error struct {
	Kind      error  // One of the Err variables.
	Code      string // The code of the node's problem document, or one that the client has chosen.
	Detail    string
	RequestID string // Identifies the request in the node's log. Empty if no node has responded.

	cause error
	retry *retry
}

func (e *Error) Error() string {
	return fmt.Sprintf("multiraft: %v: %s (%s)", e.Kind, e.Detail, e.Code)
}

// Is reports whether target is the kind of the error.
func (e *Error) Is(target error) bool {
	return target == e.Kind || (target == ErrLockTaken && e.Code == "lock_taken") ||
		(target == ErrLockLost && e.Code == "lock_lost") ||
		(target == ErrFeedInUse && e.Code == "feed_in_use") ||
		(target == ErrFeedTakenOver && e.Code == "feed_taken_over")
}

// Unwrap returns the error of the context or the network, if that is the cause.
func (e *Error) Unwrap() error { return e.cause }

func invalid(format string, arguments ...any) *Error {
	detail := fmt.Sprintf(format, arguments...)
	return &Error{Kind: ErrInvalidRequest, Code: "invalid_argument", Detail: detail}
}

func unavailable(code, detail string) *Error {
	return &Error{Kind: ErrUnavailable, Code: code, Detail: detail}
}

func closedError() *Error {
	return &Error{Kind: ErrInvalidRequest, Code: "closed", Detail: "the client is closed"}
}

// isOutage reports whether the same call may succeed later.
func isOutage(err error) bool { return errors.Is(err, ErrUnavailable) && !errors.Is(err, errReplaced) }

func hasCode(err error, code string) bool {
	var failure *Error
	return errors.As(err, &failure) && failure.Code == code
}

func tooOld() *Error {
	return unavailable("upgrade_needed", "the cluster is older than release 0.5.0 (cluster version 6), "+
		"or too old for this call; upgrade the cluster, or use the library of its release")
}

// tooOldIfUnknown relies on every supported node knowing all routes and fields that the client sends.
func tooOldIfUnknown(err *Error) *Error {
	hasUnknownField := err.Code == "bad_request" && strings.Contains(err.Detail, "unknown field")
	if !hasUnknownField && err.Code != "no_such_path" && err.Code != "method_not_allowed" {
		return err
	}
	refusal := tooOld()
	refusal.RequestID = err.RequestID
	return refusal
}
