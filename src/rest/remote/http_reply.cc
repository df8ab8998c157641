#include "rest/remote/http_reply.h"

#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <charconv>
#include <string>
#include <utility>

#include "api/text.h"

namespace multiraft::rest {
namespace {

/// The first number in the text, as in "\"7\"" or "7;2"; 0 if there is none.
uint64_t number_in(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_of("0123456789"), text.size()));
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

StatusCode code_of_status(int status, std::string_view problem) {
  switch (status) {
    case 307:
    case 421:
      return StatusCode::kWrongNode;
    case 400:
      return StatusCode::kInvalidArgument;
    case 409:
      return StatusCode::kConflict;
    case 413:
      return StatusCode::kTooLarge;
    case 429:
      return StatusCode::kOverloaded;
    case 404:  // The range has been merged away.
    case 408:
    case 503:
      return problem == "upgrade_needed" ? StatusCode::kUnsupported : StatusCode::kUnavailable;
    case 504:
      return StatusCode::kUnknownOutcome;
    case 507:
      return StatusCode::kNoSpace;
    default:
      return StatusCode::kInternal;
  }
}

/// Takes the fields of one answer, and notes if a required one is missing.
class ReplyReader {
 public:
  using Json = boost::json::value;

  explicit ReplyReader(const client::Response& response) : response_(response) {
    boost::system::error_code error;
    if (!response.body.empty()) body_ = boost::json::parse(response.body, error);
  }

  bool is_valid() const { return is_valid_; }

  std::variant<keyspace::RangeAnswer, service::Error> result(keyspace::RangeRequest::Kind kind) {
    using Kind = keyspace::RangeRequest::Kind;
    const std::string_view problem = text(body_, "code");
    const bool is_ok = response_.status / 100 == 2;
    if (kind == Kind::kRead && problem == "no_such_key") return service::ReadAnswer();
    if (kind == Kind::kRead && is_ok) return value();
    if (kind == Kind::kScan && is_ok) return service::ScanAnswer{page(), nullptr};
    if (kind == Kind::kSplit && is_ok) return service::Done();
    const bool is_command = kind != Kind::kRead && kind != Kind::kScan && kind != Kind::kSplit;
    if (!is_command || !(is_ok || response_.status == 412 || response_.status == 422)) {
      return error(problem);
    }
    return service::WriteAnswer{is_ok && kind == Kind::kTransaction ? transaction() : outcome()};
  }

 private:
  static const Json* field(const Json& object, const char* name) {
    return object.is_object() ? object.get_object().if_contains(name) : nullptr;
  }
  static std::string_view text(const Json& object, const char* name) {
    const Json* found = field(object, name);
    if (found == nullptr || !found->is_string()) return {};
    return {found->get_string().data(), found->get_string().size()};
  }
  static uint64_t number(const Json& object, const char* name) {
    const Json* found = field(object, name);
    if (found == nullptr || !found->is_int64()) return number_in(text(object, name));
    return static_cast<uint64_t>(found->get_int64());
  }
  static bool flag(const Json& object, const char* name) {
    const Json* found = field(object, name);
    return found != nullptr && found->is_bool() && found->get_bool();
  }
  static std::span<const Json> list(const Json& object, const char* name) {
    const Json* found = field(object, name);
    if (found == nullptr || !found->is_array()) return {};
    return {found->get_array().data(), found->get_array().size()};
  }
  void require(const char* name) { is_valid_ = is_valid_ && field(body_, name) != nullptr; }

  std::string decoded(std::string_view base64) {
    std::optional<std::string> bytes = api::decode_base64(base64);
    is_valid_ = is_valid_ && bytes.has_value();
    return std::move(bytes).value_or("");
  }

  kv::KvItem item(const Json& object) {
    const auto bytes = [&](const char* name, const char* encoded_name) {
      return std::string(text(object, name)) + decoded(text(object, encoded_name));
    };
    return {bytes("key", "key_base64"), SharedBytes::copy_of(bytes("value", "value_base64")),
            kv::Revision(number(object, "etag")),
            kv::WallTime(api::parse_time(text(object, "expires_at")).value_or(0))};
  }

  service::ReadAnswer value() {
    require("etag");
    kv::KvItem found = item(body_);
    return {std::move(found.value), found.revision, found.expires_at,
            number_in(response_.field("Multiraft-Expires-In")), nullptr};
  }

  kv::ScanPage page() {
    kv::ScanPage page;
    if (field(body_, "count") == nullptr) require("items");
    for (const Json& each : list(body_, "items")) page.items.push_back(item(each));
    page.count = number(body_, "count") + page.items.size();
    page.revision = kv::Revision(number(body_, "index"));
    // The first byte of a token is its direction.
    const std::string token = decoded(text(body_, "next_page_token"));
    if (!token.empty()) page.next = token.substr(1);
    return page;
  }

  kv::Outcome outcome() const {
    kv::Outcome outcome;
    if (response_.field("Multiraft-Deleted") == "0") outcome.code = kv::ResultCode::kNotFound;
    if (response_.status == 412) outcome.code = kv::ResultCode::kConditionFailed;
    if (response_.status == 422) outcome.code = kv::ResultCode::kOtherRequest;
    outcome.replayed = response_.field("Idempotency-Replayed") == "true";
    outcome.revision = kv::Revision(number_in(response_.field("ETag")));
    return outcome;
  }

  kv::Outcome transaction() {
    require("results");
    kv::Outcome all = outcome();
    all.succeeded = flag(body_, "succeeded");
    all.revision = kv::Revision(number(body_, "index"));
    using Kind = kv::Operation::Kind;
    for (const Json& result : list(body_, "results")) {
      for (const auto& [name, kind] :
           {std::pair("put", Kind::kPut), {"delete", Kind::kDelete}, {"get", Kind::kGet}}) {
        const Json* fields = field(result, name);
        if (fields == nullptr) continue;
        kv::KvItem read = item(*fields);
        all.results.push_back({kind, flag(*fields, "found") || flag(*fields, "deleted"),
                               read.revision, read.expires_at, std::move(read.value)});
      }
    }
    return all;
  }

  service::Error error(std::string_view problem) {
    require("code");
    service::Error error{code_of_status(response_.status, problem),
                         std::string(text(body_, "detail"))};
    error.reason = keyspace::known_reason(problem);
    error.leader = NodeId(number(body_, "leader"));
    for (const Json& member : list(body_, "members")) {
      error.members.push_back(
          {NodeId(number(member, "id")), std::string(text(member, "api_address"))});
    }
    return error;
  }

  const client::Response& response_;
  Json body_;
  bool is_valid_ = true;
};

}  // namespace

Result<keyspace::RangeReply> parse_http_reply(keyspace::RangeRequest::Kind kind,
                                              const service::KeyRange& expected,
                                              const client::Response& response) {
  ReplyReader reader(response);
  keyspace::RangeReply reply;
  reply.result = reader.result(kind);
  if (!reader.is_valid()) return Status(StatusCode::kUnknownOutcome, "its response is malformed");
  reply.position = {Term(number_in(response.field("Multiraft-Term"))),
                    LogIndex(number_in(response.field("Multiraft-Index"))),
                    NodeId(number_in(response.field("Multiraft-Leader")))};
  const std::string_view range = response.field("Multiraft-Range");
  reply.range = {GroupId(number_in(range)), number_in(range.substr(range.find(';') + 1)),
                 expected.start, expected.end};
  return reply;
}

}  // namespace multiraft::rest
