#include "api/transaction_body.h"

#include <algorithm>
#include <boost/json/monotonic_resource.hpp>
#include <boost/json/value.hpp>
#include <optional>
#include <utility>

#include "api/json_document.h"
#include "api/operation_fields.h"
#include "api/text.h"
#include "base/base64.h"
#include "base/limits.h"
#include "base/span.h"
#include "kv/append.h"
#include "kv/kv_engine.h"

namespace multiraft::api {
namespace {

namespace json = boost::json;

/// Parsing stops at the first error.
class TransactionParser {
 public:
  explicit TransactionParser(TransactionBody& out) : out_(out) {}

  std::string run(const json::value& document, bool is_batch) {
    is_batch_ = is_batch;
    const std::string form = is_batch ? R"(: send {"ops":[...]})"
                                      : R"(: send {"compare":[...],"then":[...],"else":[...]})";
    if (!document.is_object()) return "the body is not a JSON object" + form;
    for (const auto& field : document.get_object()) {
      if (field.key() == (is_batch ? "ops" : "then")) {
        each(field, [this](const json::object& o) { take_operation(o, out_.transaction.then); });
      } else if (!is_batch && field.key() == "compare") {
        each(field, [this](const json::object& o) { take_compare(o); });
      } else if (!is_batch && field.key() == "else") {
        each(field,
             [this](const json::object& o) { take_operation(o, out_.transaction.otherwise); });
      } else {
        return "the body has the unknown field " + quoted_name(field.key()) + form;
      }
      if (!wrong_.empty()) break;
    }
    if (is_batch && !document.get_object().contains("ops")) fail("has no \"ops\"" + form);
    return std::move(wrong_);
  }

  std::string run_refresh(const json::value& document, bool releases, RefreshBody& body) {
    const std::string form = releases ? R"(: send {"id":"...","keys":[...]})"
                                      : R"(: send {"keys":[...],"reserve":{...}})";
    if (!document.is_object()) return "the body is not a JSON object" + form;
    for (const auto& field : document.get_object()) {
      where_.clear();
      if (field.key() == "keys") {
        each(field,
             [&](const json::object& o) { take_selector(o, body.selectors.emplace_back()); });
      } else if (releases && field.key() == "id") {
        take_id(field.value(), body.reservation.emplace());
      } else if (!releases && field.key() == "consistent") {
        take_flag(field, body.is_consistent);
      } else if (!releases && field.key() == "reserve") {
        take_reservation(field.value(), body.reservation.emplace());
      } else {
        return "the body has the unknown field " + quoted_name(field.key()) + form;
      }
    }
    where_.clear();
    if (body.selectors.empty() || body.selectors.size() > limits::kTransactionItemsMax) {
      fail("must have from 1 to 1024 \"keys\"" + form);
    }
    if (releases && !body.reservation) fail("has no \"id\"" + form);
    return std::move(wrong_);
  }

  std::string run_fence_writes(const json::value& document, FenceWritesBody& body) {
    const std::string form = R"(: send {"token":"...","writes":[...]})";
    if (!document.is_object()) return "the body is not a JSON object" + form;
    for (const auto& field : document.get_object()) {
      if (field.key() == "writes") {
        each(field,
             [&](const json::object& o) { take_fence_write(o, body.writes.emplace_back()); });
      } else if (field.key() == "token") {
        const json::string* const token = field.value().if_string();
        if (token == nullptr || !parse_number(*token, body.token)) body.token = 0;
      } else {
        return "the body has the unknown field " + quoted_name(field.key()) + form;
      }
    }
    where_.clear();
    if (body.token == 0) fail(R"(needs the "token" of the fence, written as a string)");
    if (!document.get_object().contains("writes")) fail("has no \"writes\"" + form);
    return std::move(wrong_);
  }

 private:
  template <class Take>
  void each(const json::key_value_pair& field, Take take) {
    const std::string name(field.key());
    where_ = name;
    if (!field.value().is_array()) return fail("is not a list");
    size_t number = 0;
    for (const json::value& element : field.value().get_array()) {
      where_ = name + "[" + std::to_string(number++) + "]";
      if (!element.is_object()) return fail("is not an object");
      take(element.get_object());
      if (!wrong_.empty()) return;
    }
  }

  void take_compare(const json::object& fields) {
    if (fields.contains("count")) return take_count(fields);
    kv::Compare compare;
    std::optional<std::string_view> key;
    std::optional<std::string_view> value;
    int conditions = 0;
    for (const auto& field : fields) {
      if (take_bytes(field, "key", key)) continue;
      if (take_bytes(field, "value", value)) {
        compare.kind = kv::Compare::Kind::kValue;
        ++conditions;
      } else if (field.key() == "exists") {
        take_exists(field.value(), compare);
        ++conditions;
      } else if (field.key() == "etag") {
        take_etag(field.value(), compare);
        ++conditions;
      } else if (field.key().starts_with("prefix") || field.key().starts_with("start") ||
                 field.key().starts_with("end")) {
        fail("names a span, but has no \"count\"");
      } else {
        unknown(field.key());
      }
    }
    if (!key) fail("has no \"key\"");
    if (conditions != 1) fail("must have exactly one of \"exists\", \"value\" and \"etag\"");
    compare.key = key.value_or("");
    compare.value = value.value_or("");
    check_key(compare.key);
    out_.transaction.compares.push_back(compare);
  }

  void take_count(const json::object& fields) {
    std::optional<std::string_view> prefix;
    std::optional<std::string_view> start;
    std::optional<std::string_view> end;
    for (const auto& field : fields) {
      if (field.key() != "count" && !take_bytes(field, "prefix", prefix) &&
          !take_bytes(field, "start", start) && !take_bytes(field, "end", end)) {
        fail("has the field " + quoted_name(field.key()) +
             R"(, but a "count" takes only "prefix", or "start" and "end")");
      }
    }
    const json::value& count = fields.at("count");
    if (!count.is_uint64() && (!count.is_int64() || count.get_int64() < 0)) {
      return fail(R"(has a "count" that is not a whole number of 0 or more)");
    }
    if (prefix.has_value() == (start || end)) {
      return fail(
          R"(must select the keys to count either with "prefix", or with "start" and "end")");
    }
    if (prefix) {
      start = prefix;
      end = out_.texts.emplace_back(prefix_end(*prefix));
    }
    const kv::Compare compare =
        kv::count_compare(start.value_or(""), end.value_or(""), count.to_number<uint64_t>());
    if (compare.key >= compare.end) fail(R"(has a "start" that is not below its "end")");
    out_.transaction.compares.push_back(compare);
  }

  void take_selector(const json::object& fields, kv::Selector& selector) {
    std::optional<std::string_view> key;
    std::optional<std::string_view> prefix;
    std::optional<std::string_view> start;
    std::optional<std::string_view> end;
    bool keys_only = false;
    for (const auto& field : fields) {
      if (field.key() == "keys_only") {
        take_flag(field, keys_only);
      } else if (field.key() == "mode") {
        const json::value& mode = field.value();
        if (mode == "add") selector.mode = kv::LockMode::kAdd;
        if (mode == "write") selector.mode = kv::LockMode::kWrite;
        if (mode != "read" && selector.mode == kv::LockMode::kRead) {
          fail(R"(has a "mode" other than "read", "add" and "write")");
        }
      } else if (!take_bytes(field, "key", key) && !take_bytes(field, "prefix", prefix) &&
                 !take_bytes(field, "start", start) && !take_bytes(field, "end", end)) {
        unknown(field.key());
      }
    }
    if (int{key.has_value()} + int{prefix.has_value()} + int{start || end} != 1) {
      return fail(R"(must have either a "key", a "prefix", or "start" and "end")");
    }
    selector.value_bytes_max = keys_only ? 0 : kv::Selector::kWholeValues;
    selector.start = key.value_or("");
    if (!key) {
      const std::string behind = prefix ? prefix_end(*prefix) : std::string(end.value_or(""));
      const kv::Compare span = kv::count_compare(prefix.value_or(start.value_or("")), behind, 0);
      if (span.key >= span.end) fail(R"(has a "start" that is not below its "end")");
      if (selector.mode == kv::LockMode::kAdd)
        fail(R"(is a span, which cannot have the mode "add")");
      selector.start = span.key;
      selector.span_end = span.end;
    }
    if (!kv::valid_key(selector.start) || selector.span_end.size() > limits::kKeyBytesMax + 1) {
      fail("has a key that is empty, or longer than 4096 bytes");
    }
  }

  void take_reservation(const json::value& value, service::Reservation& reservation) {
    where_ = "reserve";
    if (!value.is_object()) return fail(R"(is not an object such as {"id":"1","ms":100})");
    for (const auto& field : value.get_object()) {
      const int64_t number = field.value().is_int64() ? field.value().get_int64() : -1;
      if (field.key() == "id") {
        take_id(field.value(), reservation);
      } else if (field.key() == "ms") {
        if (number <= service::Reservation::kHoldMsMax) {
          reservation.hold_ms = static_cast<uint32_t>(std::max<int64_t>(number, 0));
        }
      } else if (field.key() == "age_ms") {
        if (number < 0) fail(R"(has an "age_ms" that is not a whole number of 0 or more)");
        reservation.age_ms = static_cast<uint32_t>(std::clamp<int64_t>(number, 0, UINT32_MAX));
      } else {
        unknown(field.key());
      }
    }
    if (reservation.id == 0) fail(R"(has no "id")");
    if (reservation.hold_ms == 0) fail(R"(needs an "ms" from 1 to 2000)");
  }

  void take_id(const json::value& value, service::Reservation& reservation) {
    if (!value.is_string() || !parse_reservation_id(value.get_string(), reservation.id)) {
      fail(R"(has an "id" that is not a number from 1 to 2^63-1, written as a string)");
    }
  }

  void take_flag(const json::key_value_pair& field, bool& flag) {
    if (field.value().is_bool()) {
      flag = field.value().get_bool();
    } else {
      fail("has a \"" + std::string(field.key()) + "\" that is neither true nor false");
    }
  }

  void take_exists(const json::value& value, kv::Compare& compare) {
    if (!value.is_bool()) return fail("has an \"exists\" that is neither true nor false");
    compare.kind = value.get_bool() ? kv::Compare::Kind::kExists : kv::Compare::Kind::kAbsent;
  }

  void take_etag(const json::value& value, kv::Compare& compare) {
    compare.kind = kv::Compare::Kind::kRevision;
    uint64_t number = 0;
    std::string_view text = value.is_string() ? std::string_view(value.get_string()) : "";
    // Accept an entity tag with or without its quotes.
    if (text.size() >= 2 && text.front() == '"' && text.back() == '"') {
      text = text.substr(1, text.size() - 2);
    }
    if (!parse_number(text, number))
      return fail("has an \"etag\" that is not a number written as a string");
    compare.revision = kv::Revision(number);
  }

  void take_operation(const json::object& fields, std::vector<kv::Operation>& operations) {
    if (fields.size() != 1) {
      return fail(R"(must have exactly one of "put", "delete", "get", "add", "max" and "append")");
    }
    const auto& field = *fields.begin();
    const std::optional<kv::Operation> named = operation_named(field.key(), is_batch_);
    if (!named && operation_named(field.key(), /*is_batch=*/false)) {
      return fail("has " + quoted_name(field.key()) + ", which needs POST /v1/txn");
    }
    if (!named) return unknown(field.key());
    kv::Operation operation = *named;
    if (!field.value().is_object()) return fail("must hold an object such as {\"key\": \"a\"}");
    std::optional<std::string_view> key;
    std::optional<std::string_view> value;
    const bool put = operation.kind == kv::Operation::Kind::kPut;
    const bool max = operation.rule.is_max;
    const bool add = operation.kind == kv::Operation::Kind::kAdd && !max;
    const bool append = operation.kind == kv::Operation::Kind::kAppend;
    const bool may_be_contested = !is_batch_ && !append && field.key() != "get";
    for (const auto& inner : field.value().get_object()) {
      if (take_bytes(inner, append ? "prefix" : "key", key)) continue;
      if (operation.has_value() && take_bytes(inner, "value", value)) continue;
      if ((operation.has_value() || add) && inner.key() == "ttl") {
        take_ttl(inner.value(), operation);
      } else if (may_be_contested && inner.key() == "contested") {
        take_flag(inner, operation.is_contested);
      } else if (put && inner.key() == "keep_ttl") {
        take_flag(inner, operation.keeps_ttl);
      } else if (const auto wrong = take_counter_field(inner, is_batch_, operation)) {
        if (!wrong->empty()) fail(*wrong);
      } else {
        unknown(inner.key());
      }
    }
    if (append && key.value_or("").empty()) fail(R"(needs a "prefix" that is not empty)");
    if (append) key = out_.texts.emplace_back(kv::log_tail(key.value_or("")));
    if (append && !appended_.empty() && appended_ != *key) {
      fail("appends to a second prefix, but a transaction can append to only one");
    }
    if (append) appended_ = *key;
    if (!key) fail("has no \"key\"");
    if (operation.has_value() && !value) fail("has no \"value\"");
    if (add && !field.value().get_object().contains("by")) fail("has no \"by\"");
    if (max && !field.value().get_object().contains("to")) fail("has no \"to\"");
    if (const std::string_view fault = kv::fault_of_rule(operation); !fault.empty()) {
      fail("is not valid: " + std::string(fault));
    }
    operation.key = key.value_or("");
    operation.value = value.value_or("");
    check_key(operation.key);
    operations.push_back(operation);
  }

  void take_fence_write(const json::object& fields, kv::FenceWrite& write) {
    std::optional<std::string_view> key;
    bool deletes = false;
    for (const auto& field : fields) {
      if (field.key() == "delete") {
        take_flag(field, deletes);
      } else if (field.key() == "expires_at_ms") {
        write.expires_at = kv::WallTime(whole_number(field.value()).value_or(0));
        if (!write.expires_at) fail(R"(has an "expires_at_ms" that is not a positive number)");
      } else if (!take_bytes(field, "key", key) && !take_bytes(field, "value", write.value)) {
        unknown(field.key());
      }
    }
    if (!key) fail("has no \"key\"");
    if (deletes == write.value.has_value()) fail(R"(must have either a "value" or "delete":true)");
    write.key = key.value_or("");
    check_key(write.key);
    out_.transaction.then.push_back(
        {kv::Operation::Kind::kPut, write.key, write.value.value_or("")});
  }

  void take_ttl(const json::value& value, kv::Operation& operation) {
    const int64_t seconds = value.is_int64() ? value.get_int64() : 0;
    if (seconds < 1 || seconds > int64_t{limits::kTtlSecondsMax}) {
      return fail("has a \"ttl\" that is not a number from 1 to " +
                  std::to_string(limits::kTtlSecondsMax));
    }
    operation.ttl_seconds = static_cast<uint32_t>(seconds);
  }

  /// True if the field is `name` or `name`_base64.
  bool take_bytes(const json::key_value_pair& field, std::string_view name,
                  std::optional<std::string_view>& bytes) {
    const std::string_view key = field.key();
    const bool encoded = key.size() == name.size() + 7 && key.substr(0, name.size()) == name &&
                         key.ends_with("_base64");
    if (key != name && !encoded) return false;
    if (!field.value().is_string()) {
      fail("has a \"" + std::string(key) + "\" that is not a string");
      return true;
    }
    if (bytes) fail("has \"" + std::string(name) + "\" twice");
    const std::string_view text = field.value().get_string();
    if (encoded) {
      std::optional<std::string> decoded = decode_base64(text);
      if (!decoded) fail("has a \"" + std::string(key) + "\" that is not base64");
      out_.texts.push_back(std::move(decoded).value_or(""));
    } else {
      out_.texts.emplace_back(text);
    }
    bytes = out_.texts.back();
    return true;
  }

  void check_key(std::string_view key) {
    if (key.empty()) fail("has an empty key");
  }
  void unknown(std::string_view field) { fail("has the unknown field " + quoted_name(field)); }
  void fail(std::string_view why) {
    if (!wrong_.empty()) return;
    wrong_ = where_.empty() ? "the body " : "\"" + where_ + "\" ";
    wrong_ += why;
  }

  TransactionBody& out_;
  bool is_batch_ = false;
  std::string_view appended_;  ///< The tail of the transaction's log.
  std::string where_;
  std::string wrong_;
};

/// `take(parser, document)` returns what is wrong with a document of an acceptable size.
template <class Take>
std::string parse_values(std::string_view text, TransactionBody& out, const Take& take) {
  out.transaction.clear();
  out.texts.clear();
  json::monotonic_resource memory;
  json::value document(&memory);
  // Generous, so that kv::check_limits() names the limit of a body that is slightly too large.
  DocumentLimits allowed;
  allowed.values_max = 16 * limits::kTransactionItemsMax;
  allowed.text_bytes_max = limits::kProposalBytesMax / 3 * 4 + limits::kMiB;  // As base64.
  std::string wrong = parse_document(text, document, allowed);
  out.is_too_large = allowed.exceeded;
  if (out.is_too_large) {
    return "more than 1024 compares and operations, or more than 4 MiB of keys and values "
           "besides one value of up to 8 MiB: send the body in parts";
  }
  TransactionParser parser(out);
  return wrong.empty() ? take(parser, document) : wrong;
}

std::string parse_operations(std::string_view text, TransactionBody& out, bool is_batch) {
  return parse_values(text, out, [&](TransactionParser& parser, const json::value& document) {
    return parser.run(document, is_batch);
  });
}

std::string parse_selectors(std::string_view text, RefreshBody& out, bool releases) {
  out = {};
  json::monotonic_resource memory;
  json::value document(&memory);
  DocumentLimits allowed;
  allowed.values_max = 16 * limits::kTransactionItemsMax;
  allowed.text_bytes_max = limits::kTransactionBytesMax / 3 * 4 + limits::kMiB;  // As base64.
  const std::string wrong = parse_document(text, document, allowed);
  if (allowed.exceeded) return "the body has more keys than a transaction may have";
  TransactionBody texts;
  return wrong.empty() ? TransactionParser(texts).run_refresh(document, releases, out) : wrong;
}

}  // namespace

std::string parse_refresh_body(std::string_view text, RefreshBody& out) {
  return parse_selectors(text, out, /*releases=*/false);
}

std::string parse_release_body(std::string_view text, RefreshBody& out) {
  return parse_selectors(text, out, /*releases=*/true);
}

bool parse_reservation_id(std::string_view text, uint64_t& id) {
  return parse_number(text, id) && id != 0 && id <= service::Reservation::kIdMax;
}

std::string parse_transaction_body(std::string_view text, TransactionBody& out) {
  return parse_operations(text, out, /*is_batch=*/false);
}

std::string parse_batch_body(std::string_view text, TransactionBody& out) {
  return parse_operations(text, out, /*is_batch=*/true);
}

std::string parse_fence_writes_body(std::string_view text, FenceWritesBody& out) {
  out.token = 0;
  out.writes.clear();
  return parse_values(text, out, [&](TransactionParser& parser, const json::value& document) {
    return parser.run_fence_writes(document, out);
  });
}

std::optional<Problem> problem_of(const TransactionBody& body, std::string wrong) {
  if (!wrong.empty() && !body.is_too_large) return bad_request(std::move(wrong));
  if (wrong.empty()) wrong = kv::check_limits(body.transaction).message();
  if (wrong.empty()) return std::nullopt;
  return status_problem({StatusCode::kTooLarge, std::move(wrong), {}}, {}, false);
}

std::string parse_keys_body(std::string_view text, std::vector<std::string>& keys,
                            uint32_t* sticky_seconds) {
  keys.clear();
  json::value document;
  if (std::string wrong = parse_document(text, document); !wrong.empty()) return wrong;
  if (!document.is_object()) return "the body is not a JSON object";
  for (const auto& field : document.get_object()) {
    if (sticky_seconds != nullptr && field.key() == "sticky_seconds") {
      const int64_t* seconds = field.value().if_int64();
      if (seconds == nullptr || *seconds < 0 || *seconds > UINT32_MAX) {
        return "\"sticky_seconds\" must be a whole number from 0 to " + std::to_string(UINT32_MAX);
      }
      *sticky_seconds = static_cast<uint32_t>(*seconds);
      continue;
    }
    const bool encoded = field.key() == "keys_base64";
    if (!encoded && field.key() != "keys") {
      return sticky_seconds
                 ? "the body has an unknown field: only \"keys\" and \"sticky_seconds\" are allowed"
                 : "the body has an unknown field: only \"keys\" is allowed";
    }
    if (!field.value().is_array()) return "\"keys\" is not a list";
    for (const json::value& key : field.value().get_array()) {
      std::optional<std::string> bytes;
      if (key.is_string()) bytes.emplace(key.get_string());
      if (bytes && encoded) bytes = decode_base64(*bytes);
      if (!bytes || !kv::valid_key(*bytes)) {
        return "\"keys\" must hold only keys of 1 to " + std::to_string(limits::kKeyBytesMax) +
               " bytes";
      }
      keys.push_back(std::move(*bytes));
    }
  }
  return keys.empty() ? "\"keys\" is missing or empty" : "";
}

}  // namespace multiraft::api
