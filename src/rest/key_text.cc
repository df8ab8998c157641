#include "rest/key_text.h"

#include "api/problem.h"
#include "api/text.h"
#include "responses/keys.h"
#include "responses/writer.h"

#include <optional>

namespace multiraft::rest {
namespace {

using responses::Borrowed;

std::optional<std::string> expiry_text(kv::WallTime expires_at) {
  return expires_at ? std::optional(api::time_text(expires_at.value)) : std::nullopt;
}

responses::OperationResult<Borrowed> result_response(const kv::OperationResult& result) {
  responses::OperationResult<Borrowed> out;
  switch (result.kind) {
    case kv::Operation::Kind::kPut:
      out.put = responses::PutResult{result.revision.value};
      break;
    case kv::Operation::Kind::kDelete:
      out.deletion = responses::DeleteResult{result.found};
      break;
    case kv::Operation::Kind::kGet: {
      responses::GetResult<Borrowed>& get = out.get.emplace();
      get.found = result.found;
      if (!result.found) break;
      get.value.emplace(result.value);
      get.etag = result.revision.value;
      get.expires_at = expiry_text(result.expires_at);
      break;
    }
    case kv::Operation::Kind::kAdd: {
      responses::AddResult<Borrowed>& add = out.add.emplace();
      if (kv::is_hidden_sum(result)) break;
      add.value.emplace(result.value);
      add.etag = result.revision.value;
      break;
    }
  }
  return out;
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
  const auto result_at = [&outcome](size_t i) { return result_response(outcome.results[i]); };
  responses::write_json(writer, responses::TransactionResult<Borrowed>{
                                    .succeeded = outcome.succeeded,
                                    .index = outcome.revision.value,
                                    .results = {outcome.results.size(), result_at}});
  writer.text() += '\n';
}

void write_refresh(TextWriter& writer, const keyspace::RefreshAnswer& answer) {
  size_t current = 0;  // The selector whose items are being written.
  const auto item_at = [&](size_t i) {
    const kv::Selector& selector = answer.selectors[current];
    const kv::SelectedRow& row = answer.rows[current][i];
    const std::string_view key = selector.is_span() ? std::string_view(row.key) : selector.start;
    const bool has_value = selector.value_bytes_max != 0;
    return responses::Item<Borrowed>{
        .key = key,
        .value = has_value ? std::optional<std::string_view>(row.value) : std::nullopt,
        .etag = row.revision.value,
        .expires_at = expiry_text(row.expires_at)};
  };
  const auto items_at = [&](size_t i) {
    current = i;
    return responses::SelectedItems<Borrowed>{{answer.rows[i].size(), item_at}};
  };
  responses::RefreshResult<Borrowed> out{.consistent = answer.is_consistent,
                                         .reserved = answer.is_reserved};
  if (!answer.rows.empty()) {
    out.results.emplace(
        Borrowed::List<responses::SelectedItems<Borrowed>>{answer.rows.size(), items_at});
  }
  responses::write_json(writer, out);
  writer.text() += '\n';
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
