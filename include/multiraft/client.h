#pragma once
// A blocking HTTP client for a multiraft cluster. multiraftctl is built on it.
//
//   auto client = multiraft::client::Client::create({.endpoints = {"localhost:9090"}});
//   auto answer = (*client)->call({.target = "/v1/groups/1/kv/hello"});
//
// A call tries one endpoint after the other. It repeats a request that was certainly not applied:
// there was no connection, or a node's problem document says so (421, 429, 503). A read, and a
// write of keys below /v1 with an Idempotency-Key, is also repeated if a server breaks, hangs for
// its share of the time, or a proxy answers 5xx. Other writes are then kUnknownOutcome; so is every
// failure of a write after one attempt of it was in doubt.
//
// Such a write also gets an Idempotency-Time, unless it has one, so that no retry is applied twice.
// The client asks GET /livez for the cluster's time if it has not seen it in the last minute.

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/status.h"

namespace multiraft::client {

struct Field {
  std::string name;
  std::string value;
};

struct Request {
  std::string method = "GET";
  std::string target;         ///< "/v1/groups/1/kv/a%2Fb?consistency=lease", percent-encoded.
  std::vector<Field> fields;  ///< Sent in addition to Host, Content-Length and Content-Type.
  std::string body;
  std::string content_type;  ///< Content type of `body`; empty if there is none.
  /// False: return the first answer, even if it asks to come back later (429, 503).
  bool retry = true;
  /// For a write of keys below /v1: adds a random Idempotency-Key if the cluster can make retries
  /// safe, which needs cluster version 4.
  bool adds_idempotency_key = false;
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
  // TLS, and those with http:// are refused. The files are PEM and are read once, by create().

  /// The authorities of the servers: the cluster's ca.crt. Empty: those of the system.
  std::string ca_file{};
  /// Sent as `Authorization: Bearer`, unless the request has its own field. Neither is sent after a
  /// redirect to another host or port.
  std::string token{};
  /// A client certificate and its key, instead of a token.
  std::string cert_file{};
  std::string key_file{};
};

/// Makes one call at a time and keeps its connection open. Use one client per thread.
class Client {
 public:
  /// Does not connect yet. kInvalidArgument: an endpoint cannot be parsed, or a file is bad.
  static Result<std::unique_ptr<Client>> create(Options options);
  virtual ~Client() = default;

  /// Returns the answer whatever its status, unless a write is in doubt. Errors: kUnavailable:
  /// certainly not applied; kUnknownOutcome: a write was sent, and may have been applied.
  virtual Result<Response> call(Request request, BodySink sink = nullptr) = 0;
};

/// Encodes `text` as one path segment or query parameter value: "a/b" becomes "a%2Fb".
std::string percent_encode(std::string_view text);

}  // namespace multiraft::client
