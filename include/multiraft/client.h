#pragma once
// A blocking HTTP client for a multiraft cluster. multiraftctl is built on it.
//
//   auto client = multiraft::client::Client::create({.endpoints = {"localhost:9090"}});
//   auto answer = (*client)->call({.target = "/v1/groups/1/kv/hello"});
//
// A call tries one endpoint after the other. It repeats a request that was certainly not applied:
// there was no connection, or a node's problem document says so (408, 421, 429, 503). A read, and a
// write of keys below /v1 with an Idempotency-Key, is also repeated if a server breaks or a proxy
// answers 5xx. Other writes are then kUnknownOutcome; so is every failure of a write after one
// attempt of it was in doubt. If a server is silent, a request that may be repeated is sent again
// while its first attempt stays open. The deletion or the count of a span is not sent again while
// probes show that its node is ready.
//
// Such a write also gets an Idempotency-Time, unless it has one, so that no retry is applied twice.
// The client asks GET /livez for the cluster's time if it has not seen it in the last minute.
//
// A response counts only if it echoes the X-Request-Id of its request, and names no other cluster
// than the one that the client has reached first or was given.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/any_invocable.h"
#include "multiraft/status.h"

namespace multiraft::client {

struct Field {
  std::string name;
  std::string value;
};

struct Response;

struct Request {
  std::string method = "GET";
  std::string target;         ///< "/v1/groups/1/kv/a%2Fb?consistency=lease", percent-encoded.
  std::vector<Field> fields;  ///< Sent in addition to Host, Content-Length and Content-Type.
  std::string body;
  std::string content_type;  ///< Content type of `body`; empty if there is none.
  /// False: return the first answer, even if it asks to come back later (429, 503).
  bool retry = true;
  /// For a write of keys below /v1: adds a random Idempotency-Key, which makes retries safe.
  bool adds_idempotency_key = false;
  /// Gets the status and the fields of a response before a BodySink gets its first bytes. The
  /// reader of a watch finds Multiraft-History here, which it needs if the stream breaks.
  std::function<void(const Response&)> on_stream{};
  /// Added to Options::timeout_ms, for a request that has work in very many ranges.
  uint32_t extra_timeout_ms = 0;
};

struct Response {
  int status = 0;
  std::vector<Field> fields;
  std::string body;      ///< Empty if a BodySink received it.
  std::string endpoint;  ///< The HOST:PORT that answered, after redirects.

  /// The value of the first field with that name, in any case; empty if there is none.
  std::string_view field(std::string_view name) const;
};

/// Receives the body of a successful answer (2xx) piece by piece. Return false to end the call
/// early; that is not an error. Meant for long or endless bodies: scans, backups, watches.
using BodySink = absl::AnyInvocable<bool(std::string_view)>;

struct Options {
  /// "HOST:PORT", ":PORT", "http://HOST:PORT" or "https://HOST:PORT". The one that answered last is
  /// asked first.
  std::vector<std::string> endpoints;
  int64_t connect_timeout_ms = 2'000;
  /// Time limit for a call with all its attempts, until the answer begins.
  int64_t timeout_ms = 15'000;
  /// An answer that pauses for longer than this in its middle counts as broken.
  int64_t silence_timeout_ms = 30'000;

  // -- For a secure cluster (docs/security.md). With any of these, endpoints without a scheme use
  // TLS, and those with http:// are refused. The files are read again when they change; while one
  // is missing or invalid, its last valid contents stay in use. Certificates and keys are PEM.

  /// The authorities of the servers: the cluster's ca.crt. Empty: those of the system.
  std::string ca_file{};
  /// Sent as `Authorization: Bearer`, unless the request has its own field. Neither is sent after a
  /// redirect to another host or port.
  std::string token{};
  /// A client certificate and its key, instead of a token.
  std::string cert_file{};
  std::string key_file{};
  /// A file with the token, which takes the place of `token`.
  std::string token_file{};

  /// The `id` of GET /v1/cluster: no request is sent to a node of another cluster. Empty: the
  /// client keeps the cluster that it reaches first.
  std::string cluster_id{};
  /// Starts at a random endpoint, so that processes with the same endpoints spread their load. The
  /// order of the endpoints still chooses the cluster.
  bool starts_at_random = false;
};

/// Makes one call at a time and keeps its connection open. Use one client per thread. After a
/// fork, the child may use or destroy it, and opens its own connections.
class Client {
 public:
  /// Does not connect yet. kInvalidArgument: an endpoint cannot be parsed, or a file is bad.
  static Result<std::unique_ptr<Client>> create(Options options);
  virtual ~Client() = default;

  /// Returns the answer whatever its status, unless a write is in doubt. Errors: kUnavailable:
  /// certainly not applied; kUnknownOutcome: a write was sent, and may have been applied;
  /// kWrongNode: not applied, because all endpoints lead to another cluster, as after a restore
  /// into a new one. Then discard what you have read, and create a new client. kUnsupported: not
  /// sent, because the node is older than release 0.5.0. An exception of `sink` or
  /// Request::on_stream ends the call, and is thrown again in the caller's thread.
  virtual Result<Response> call(Request request, BodySink sink = nullptr) = 0;
};

/// Encodes `text` as one path segment or query parameter value: "a/b" becomes "a%2Fb".
std::string percent_encode(std::string_view text);

}  // namespace multiraft::client
