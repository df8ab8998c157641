#include "rest/key_text.h"

#include "api/problem.h"
#include "api/text.h"

namespace multiraft::rest {
namespace {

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
      append_version(out, result.revision, result.expires_at);
      break;
    case kv::Operation::Kind::kAdd:
      out += "{\"add\":{";
      if (kv::is_hidden_sum(result)) break;
      writer.append_bytes("value", result.value);
      append_version(out, result.revision, {});
      break;
  }
  out += "}}";
}

/// {"status":204,"etag":"7"}
void append_batch_result(TextWriter& writer, const kv::OperationResult& result) {
  std::string& out = writer.text();
  switch (result.kind) {
    case kv::Operation::Kind::kPut:
      api::append_number(out += "{\"status\":204,", "etag", result.revision.value);
      break;
    case kv::Operation::Kind::kDelete:
      out.append("{\"status\":204,\"deleted\":").append(result.found ? "true" : "false");
      break;
    case kv::Operation::Kind::kGet:
      if (!result.found) {
        out += "{\"status\":404,\"code\":\"no_such_key\"";
        break;
      }
      [[fallthrough]];
    case kv::Operation::Kind::kAdd:
      out += "{\"status\":200,";
      writer.append_bytes("value", result.value);
      append_version(out, result.revision, result.expires_at);
      break;
  }
  out += '}';
}

/// {"status":503,"code":"unavailable","outcome":"not_applied","detail":"..."}
void append_batch_result(TextWriter& writer, const service::Error& error) {
  std::string& out = writer.text();
  const api::Problem problem = api::status_problem(error, NodeId(), false);
  out += "{\"status\":" + std::to_string(problem.status) + ",\"code\":";
  api::append_quoted(out, problem.code);
  out += problem.outcome_unknown ? ",\"outcome\":\"unknown\"" : ",\"outcome\":\"not_applied\"";
  api::append_quoted(out += ",\"detail\":", problem.detail);
  out += '}';
}

}  // namespace

void append_version(std::string& out, kv::Revision revision, kv::WallTime expires_at) {
  api::append_number(out += ',', "etag", revision.value);
  if (expires_at) out.append(",\"expires_at\":\"").append(api::time_text(expires_at.value)) += '"';
}

void write_key_text(TextWriter& writer, std::string_view key, const service::ReadAnswer& answer) {
  std::string& out = writer.text();
  out += "{";
  writer.append_bytes("key", key);
  out += ',';
  writer.append_bytes("value", *answer.value);
  append_version(out, answer.revision, answer.expires_at);
  out += "}\n";
}

void write_page(TextWriter& writer, const kv::ScanPage& page, bool keys_only,
                std::string_view token) {
  writer.expect_items(page.items.size());
  std::string& out = writer.text();
  out += "{\"items\":[";
  for (const kv::KvItem& item : page.items) {
    if (&item != page.items.data()) out += ',';
    out += '{';
    writer.append_bytes("key", item.key);
    if (!keys_only) {
      out += ',';
      writer.append_bytes("value", item.value);
    }
    append_version(out, item.revision, item.expires_at);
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

void write_refresh(TextWriter& writer, const keyspace::RefreshAnswer& answer) {
  std::string& out = writer.text();
  out += '{';
  for (size_t i = 0; i < answer.rows.size(); ++i) {
    const kv::Selector& selector = answer.selectors[i];
    out += i == 0 ? "\"results\":[{\"items\":[" : ",{\"items\":[";
    for (const kv::SelectedRow& row : answer.rows[i]) {
      out += &row == answer.rows[i].data() ? "{" : ",{";
      writer.append_bytes("key", selector.is_span() ? row.key : selector.start);
      if (selector.value_bytes_max != 0) {
        out += ',';
        writer.append_bytes("value", row.value);
      }
      append_version(out, row.revision, row.expires_at);
      out += '}';
    }
    out += i + 1 < answer.rows.size() ? "]}" : "]}],";
  }
  out.append("\"consistent\":").append(answer.is_consistent ? "true" : "false");
  out.append(",\"reserved\":").append(answer.is_reserved ? "true" : "false") += "}\n";
}

void write_batch(TextWriter& out, const keyspace::BatchAnswer& answer) {
  out.text() += "{\"results\":[";
  for (const auto& result : answer.results) {
    if (&result != answer.results.data()) out.text() += ',';
    std::visit([&out](const auto& each) { append_batch_result(out, each); }, result);
  }
  out.text() += "]}\n";
}

}  // namespace multiraft::rest
