#include "rest/key_text.h"

#include "api/text.h"

namespace multiraft::rest {
namespace {

void append_expiry(std::string& out, kv::WallTime expires_at) {
  if (expires_at) out.append(",\"expires_at\":\"").append(api::time_text(expires_at.value)) += '"';
}

void append_result(TextWriter& writer, const kv::OperationResult& result) {
  std::string& out = writer.text();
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
      writer.append_bytes("value", result.value);
      out += ',';
      api::append_number(out, "etag", result.revision.value);
      append_expiry(out, result.expires_at);
      break;
  }
  out += "}}";
}

}  // namespace

void write_key_text(TextWriter& writer, std::string_view key, const service::ReadAnswer& answer) {
  std::string& out = writer.text();
  out += "{";
  writer.append_bytes("key", key);
  out += ',';
  writer.append_bytes("value", *answer.value);
  out += ',';
  api::append_number(out, "etag", answer.revision.value);
  append_expiry(out, answer.expires_at);
  out += "}\n";
}

void write_page(TextWriter& writer, const kv::ScanPage& page, bool keys_only,
                std::string_view token) {
  // A page may have megabytes, which would be copied each time the text outgrows its memory.
  constexpr size_t kFramingBytes = 64;
  size_t bytes = kFramingBytes + token.size();
  for (const kv::KvItem& item : page.items)
    bytes += kFramingBytes + item.key.size() + item.value.size();
  writer.expect(bytes);
  std::string& out = writer.text();
  out += "{\"items\":[";
  for (const kv::KvItem& item : page.items) {
    out += &item == page.items.data() ? "{" : ",{";
    writer.append_bytes("key", item.key);
    if (!keys_only) {
      out += ',';
      writer.append_bytes("value", item.value);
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
}

void write_outcome(TextWriter& writer, const kv::Outcome& outcome) {
  std::string& out = writer.text();
  out += "{\"succeeded\":";
  out += outcome.succeeded ? "true," : "false,";
  api::append_number(out, "index", outcome.revision.value);
  out += ",\"results\":[";
  for (const kv::OperationResult& result : outcome.results) {
    if (&result != outcome.results.data()) out += ',';
    append_result(writer, result);
  }
  out += "]}\n";
}

}  // namespace multiraft::rest
