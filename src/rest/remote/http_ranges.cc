#include "rest/remote/http_ranges.h"

#include <cctype>
#include <string>

#include "api/text.h"
#include "base/assert.h"
#include "rest/etag.h"
#include "rest/key_bounds.h"
#include "rest/redirect.h"
#include "rest/remote/http_reply.h"

namespace multiraft::rest {
namespace {

/// The other node must not forward the request again.
constexpr std::string_view kOnlyThere = "?redirect=1";

std::string key_target(std::string_view key) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string target = "/v1/kv/";
  for (const char c : key) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < 0x80 && std::isalnum(byte) != 0) {
      target += c;
    } else {
      target += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return target.append(kOnlyThere);
}

std::string read_parameters(const service::ReadOptions& options) {
  if (options.consistency == service::Consistency::kLinearizable) {
    return "&consistency=linearizable";
  }
  if (options.consistency == service::Consistency::kLease) return "&consistency=lease";
  std::string text = "&consistency=local&min_index=" + to_string(options.min_index);
  if (!options.staleness_ns_max) return text;
  return text + "&max_staleness=" + std::to_string(*options.staleness_ns_max / env::kMillisecond) +
         "ms";
}

std::string span_target(std::string_view start, std::string_view end) {
  std::string target = "/v1/kv" + std::string(kOnlyThere) + "&start_base64=";
  api::append_base64(target, start, api::Base64::kUrl);
  if (!end.empty()) api::append_base64(target.append("&end_base64="), end, api::Base64::kUrl);
  return target;
}

std::string scan_target(const service::ScanQuery& span) {
  if (span.count_only) return span_target(span.start, span.end) + "&count_only=true";
  // Unlike a bound, a token may be longer than a key, and may leave no keys.
  const std::string& from = span.reverse ? span.end : span.start;
  std::string target = span.reverse ? span_target(span.start, {}) : span_target({}, span.end);
  if (!from.empty()) target += "&page_token=" + page_token(from, span.reverse);
  if (span.reverse) target += "&order=desc";
  if (span.keys_only) target += "&keys_only=true";
  return target + "&limit=" + std::to_string(span.items_max);
}

/// Always in base64: escaped text could exceed the limit of a body.
void append_encoded(std::string& out, std::string_view name, std::string_view bytes) {
  api::append_base64(out.append("\"").append(name).append("_base64\":\""), bytes);
  out += '"';
}

void append_item(std::string& out, const kv::Compare& compare) {
  append_encoded(out += '{', "key", compare.key);
  out += ',';
  if (compare.kind == kv::Compare::Kind::kValue) {
    append_encoded(out, "value", compare.value);
  } else if (compare.kind == kv::Compare::Kind::kRevision) {
    api::append_number(out, "etag", compare.revision.value);
  } else {
    out += compare.kind == kv::Compare::Kind::kExists ? "\"exists\":true" : "\"exists\":false";
  }
  out += '}';
}

void append_item(std::string& out, const kv::Operation& operation) {
  const bool is_put = operation.kind == kv::Operation::Kind::kPut;
  out += is_put                                           ? "{\"put\":{"
         : operation.kind == kv::Operation::Kind::kDelete ? "{\"delete\":{"
                                                          : "{\"get\":{";
  append_encoded(out, "key", operation.key);
  if (is_put) append_encoded(out += ',', "value", operation.value);
  if (operation.ttl_seconds != 0) out += ",\"ttl\":" + std::to_string(operation.ttl_seconds);
  out += "}}";
}

template <class Item>
std::string item_list(const std::vector<Item>& items) {
  std::string out = "[";
  for (const Item& item : items) append_item(out.size() > 1 ? out += ',' : out, item);
  return out += ']';
}

/// The other node makes the same command of it, so that an idempotency key holds on both ways.
void describe_command(const kv::CommandView& command, client::Request& out) {
  const kv::WriteOptions& options = command.options;
  if (!options.token.empty()) out.fields.push_back({"Idempotency-Key", std::string(options.token)});
  if (command.kind == kv::CommandKind::kTransaction) {
    out.method = "POST";
    out.target = "/v1/txn" + std::string(kOnlyThere);
    out.body = "{\"compare\":" + item_list(command.transaction.compares) +
               ",\"then\":" + item_list(command.transaction.then) +
               ",\"else\":" + item_list(command.transaction.otherwise) + "}";
    return;
  }
  out.method = command.kind == kv::CommandKind::kPut ? "PUT" : "DELETE";
  out.target = key_target(command.key);
  out.body = command.value;
  if (options.ttl_seconds != 0) out.target += "&ttl=" + std::to_string(options.ttl_seconds);
  using Condition = kv::Condition::Kind;
  const Condition condition = options.condition.kind;
  if (condition == Condition::kNone) return;
  out.fields.push_back(
      {condition == Condition::kAbsent ? "If-None-Match" : "If-Match",
       condition == Condition::kRevision ? etag_of(options.condition.revision) : "*"});
}

client::Request http_request(const keyspace::RangeRequest& request) {
  using Kind = keyspace::RangeRequest::Kind;
  client::Request out;
  switch (request.kind) {
    case Kind::kWrite:
    case Kind::kTransaction:
      describe_command(*keyspace::ClientCommand(request.command).view(), out);
      break;
    case Kind::kRead:
      out.target = key_target(request.key) + read_parameters(request.options);
      out.fields.push_back({"Accept", "application/json"});  // Only that has the time of expiry.
      break;
    case Kind::kScan:
      out.target = scan_target(request.span) + read_parameters(request.options);
      break;
    case Kind::kErase:
      out.method = "DELETE";
      out.target = span_target(request.span.start, request.span.end);
      if (!request.token.empty()) out.fields.push_back({"Idempotency-Key", request.token});
      break;
    case Kind::kStep:
      MR_UNREACHABLE("steps need a cluster version that sends requests on the wire");
    case Kind::kSplit:
      out.method = "POST";
      out.target = "/v1/ranges/split" + std::string(kOnlyThere);
      api::append_base64(out.body = "{\"keys_base64\":[\"", request.key);
      out.body += "\"]}";
      break;
  }
  if (!out.body.empty()) out.content_type = "application/octet-stream";
  return out;
}

}  // namespace

void HttpRanges::execute(const service::MemberAddress& member, const service::KeyRange& range,
                         const keyspace::RangeRequest& request,
                         Callback<void(Result<keyspace::RangeReply>)> done) {
  // A node that listens on all interfaces is reached where its Raft port is.
  std::vector<std::string> server =
      redirect_locations({member}, "/", router_.peers().host_of(member.node), {});
  forwarder_.ask(router_.budget(), std::move(server),
                 std::make_shared<const client::Request>(http_request(request)),
                 [kind = request.kind, range,
                  done = std::move(done)](const Result<client::Response>& response) mutable {
                   if (!response) return done(response.status());
                   done(parse_http_reply(kind, range, *response));
                 });
}

}  // namespace multiraft::rest
