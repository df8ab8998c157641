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
    case kv::Operation::Kind::kAppend:
      out.append = responses::AppendResult<Borrowed>{result.value.view(), result.revision.value};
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
      if (kv::is_of_max(result)) {
        out.max.emplace();
        break;
      }
      responses::AddResult<Borrowed>& add = out.add.emplace();
      if (kv::is_hidden_sum(result)) break;
      add.value.emplace(result.value);
      add.etag = result.revision.value;
      break;
    }
  }
  return out;
}

responses::BatchResult<Borrowed> batch_response(const kv::OperationResult& result) {
  if (result.kind == kv::Operation::Kind::kPut)
    return {.status = 204, .etag = result.revision.value};
  if (result.kind == kv::Operation::Kind::kDelete) return {.status = 204, .deleted = result.found};
  if (result.kind == kv::Operation::Kind::kGet && !result.found) {
    return {.status = 404, .code = "no_such_key"};
  }
  return {.status = 200,
          .value = std::string_view(result.value),
          .etag = result.revision.value,
          .expires_at = expiry_text(result.expires_at)};
}

responses::BatchResult<Borrowed> batch_response(const service::Error& error) {
  api::Problem problem = api::status_problem(error, NodeId(), false);
  return {.status = problem.status,
          .code = std::string(problem.code),
          .outcome = problem.outcome_unknown ? "unknown" : "not_applied",
          .detail = std::move(problem.detail)};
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
  const auto result_at = [&answer](size_t i) {
    return std::visit([](const auto& each) { return batch_response(each); }, answer.results[i]);
  };
  responses::write_json(out, responses::BatchResults<Borrowed>{{answer.results.size(), result_at}});
  out.text() += '\n';
}

}  // namespace multiraft::rest
