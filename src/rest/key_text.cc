#include "rest/key_text.h"

#include "api/text.h"

namespace multiraft::rest {
namespace {

void append_expiry(std::string& out, kv::WallTime expires_at) {
  if (expires_at) out.append(",\"expires_at\":\"").append(api::time_text(expires_at.value)) += '"';
}

void append_result(std::string& out, const kv::OperationResult& result) {
  switch (result.kind) {
    case kv::Operation::Kind::kPut:
      out += "{\"put\":{";
      api::append_number(out, "etag", result.revision.value);
      break;
    case kv::Operation::Kind::kDelete:
      out += "{\"delete\":{\"deleted\":";
      out += result.found ? "true" : "false";
      break;
    case kv::Operation::Kind::kGet:
      out += "{\"get\":{\"found\":";
      out += result.found ? "true" : "false";
      if (!result.found) break;
      out += ',';
      api::append_bytes(out, "value", result.value);
      out += ',';
      api::append_number(out, "etag", result.revision.value);
      append_expiry(out, result.expires_at);
      break;
  }
  out += "}}";
}

}  // namespace

std::string key_text(std::string_view key, const service::ReadAnswer& answer) {
  std::string out = "{";
  api::append_bytes(out, "key", key);
  out += ',';
  api::append_bytes(out, "value", *answer.value);
  out += ',';
  api::append_number(out, "etag", answer.revision.value);
  append_expiry(out, answer.expires_at);
  out += "}\n";
  return out;
}

std::string page_text(const kv::ScanPage& page, bool keys_only, std::string_view token) {
  // A page may have megabytes, which would be copied each time the text outgrows its memory.
  constexpr size_t kFramingBytes = 64;
  size_t bytes = kFramingBytes + token.size();
  for (const kv::KvItem& item : page.items)
    bytes += kFramingBytes + item.key.size() + item.value.size();
  std::string out;
  out.reserve(bytes);
  out += "{\"items\":[";
  for (const kv::KvItem& item : page.items) {
    out += &item == page.items.data() ? "{" : ",{";
    api::append_bytes(out, "key", item.key);
    if (!keys_only) {
      out += ',';
      api::append_bytes(out, "value", item.value);
    }
    out += ',';
    api::append_number(out, "etag", item.revision.value);
    append_expiry(out, item.expires_at);
    out += '}';
  }
  out += "],";
  if (!token.empty()) out.append("\"next_page_token\":\"").append(token) += "\",";
  api::append_number(out, "index", page.revision.value);
  out += "}\n";
  return out;
}

std::string outcome_text(const kv::Outcome& outcome) {
  std::string out = "{\"succeeded\":";
  out += outcome.succeeded ? "true," : "false,";
  api::append_number(out, "index", outcome.revision.value);
  out += ",\"results\":[";
  for (const kv::OperationResult& result : outcome.results) {
    if (&result != outcome.results.data()) out += ',';
    append_result(out, result);
  }
  out += "]}\n";
  return out;
}

}  // namespace multiraft::rest
