#include "api/transaction_body.h"

#include <boost/json/monotonic_resource.hpp>
#include <boost/json/value.hpp>
#include <optional>
#include <utility>

#include "api/json_document.h"
#include "api/text.h"
#include "base/base64.h"
#include "base/limits.h"
#include "kv/counter.h"
#include "kv/kv_engine.h"

namespace multiraft::api {
namespace {

namespace json = boost::json;

/// Parsing stops at the first error.
class TransactionParser {
 public:
  explicit TransactionParser(TransactionBody& out) : out_(out) {}

  std::string run(const json::value& document, bool is_batch) {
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
      end = out_.texts.emplace_back(kv::prefix_end(*prefix));
    }
    const kv::Compare compare =
        kv::count_compare(start.value_or(""), end.value_or(""), count.to_number<uint64_t>());
    if (compare.key >= compare.end) fail(R"(has a "start" that is not below its "end")");
    out_.transaction.compares.push_back(compare);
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
      return fail("must have exactly one of \"put\", \"delete\", \"get\" and \"add\"");
    }
    const auto& field = *fields.begin();
    kv::Operation operation;
    if (field.key() == "put") {
      operation.kind = kv::Operation::Kind::kPut;
    } else if (field.key() == "delete") {
      operation.kind = kv::Operation::Kind::kDelete;
    } else if (field.key() == "add") {
      operation.kind = kv::Operation::Kind::kAdd;
    } else if (field.key() != "get") {
      return unknown(field.key());
    }
    if (!field.value().is_object()) return fail("must hold an object such as {\"key\": \"a\"}");
    std::optional<std::string_view> key;
    std::optional<std::string_view> value;
    const bool put = operation.kind == kv::Operation::Kind::kPut;
    const bool add = operation.kind == kv::Operation::Kind::kAdd;
    for (const auto& inner : field.value().get_object()) {
      if (take_bytes(inner, "key", key) || (put && take_bytes(inner, "value", value))) continue;
      if ((put || add) && inner.key() == "ttl") {
        take_ttl(inner.value(), operation);
      } else if (put && inner.key() == "keep_ttl") {
        if (!inner.value().is_bool())
          return fail(R"(has a "keep_ttl" that is neither true nor false)");
        operation.keeps_ttl = inner.value().get_bool();
      } else if (add && inner.key() == "by") {
        take_by(inner.value(), operation);
      } else {
        unknown(inner.key());
      }
    }
    if (!key) fail("has no \"key\"");
    if (put && !value) fail("has no \"value\"");
    if (add && !field.value().get_object().contains("by")) fail("has no \"by\"");
    operation.key = key.value_or("");
    operation.value = value.value_or("");
    check_key(operation.key);
    operations.push_back(operation);
  }

  void take_by(const json::value& value, kv::Operation& operation) {
    std::optional<int64_t> by;
    if (value.is_int64()) by = value.get_int64();
    if (value.is_string()) by = kv::parse_counter(value.get_string());
    if (!by) return fail("has a \"by\" that is not a signed 64-bit integer, such as \"-1\"");
    operation.by = *by;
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
  std::string where_;
  std::string wrong_;
};

std::string parse_operations(std::string_view text, TransactionBody& out, bool is_batch) {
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
  return wrong.empty() ? TransactionParser(out).run(document, is_batch) : wrong;
}

}  // namespace

std::string parse_transaction_body(std::string_view text, TransactionBody& out) {
  return parse_operations(text, out, /*is_batch=*/false);
}

std::string parse_batch_body(std::string_view text, TransactionBody& out) {
  return parse_operations(text, out, /*is_batch=*/true);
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
