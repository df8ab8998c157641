#include "backup/restore_json.h"

#include <absl/time/time.h>

#include <absl/strings/numbers.h>

#include <algorithm>
#include <array>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <utility>

#include "base/base64.h"
#include "responses/restores.h"
#include "responses/writer.h"

namespace multiraft::backup {
namespace {

namespace json = boost::json;

// In the order of their enumerations. Only nodes adopt runs, so that action has no name.
constexpr auto kStateNames =
    std::to_array<std::string_view>({"unfinished", "finished", "abandoned"});
constexpr auto kActionNames = std::to_array<std::string_view>(
    {"begin", "resume", "advance", "finish", "abandon", "", "reserve_ports"});

// The following functions return false if the value does not have the expected form.

bool read_value(const json::value& value, uint64_t& out) {
  if (value.is_string()) return absl::SimpleAtoi(std::string(value.get_string()), &out);
  if (!value.is_uint64() && !(value.is_int64() && value.get_int64() >= 0)) return false;
  out = value.to_number<uint64_t>();
  return true;
}

bool read_value(const json::value& value, uint32_t& out) {
  uint64_t number = 0;
  if (!read_value(value, number) || number > UINT32_MAX) return false;
  out = static_cast<uint32_t>(number);
  return true;
}

bool read_value(const json::value& value, GroupId& out) { return read_value(value, out.value); }

bool read_value(const json::value& value, registry::RestoreSpan& out) {
  const auto read_key = [&value](const char* name, std::string& bytes) {
    const json::value* encoded = value.get_object().if_contains(name);
    if (encoded == nullptr || !encoded->is_string()) return false;
    std::optional<std::string> decoded = decode_lenient_base64(std::string(encoded->get_string()));
    if (decoded) bytes = std::move(*decoded);
    return decoded.has_value();
  };
  return value.is_object() && read_key("start_base64", out.start) &&
         read_key("end_base64", out.end);
}

template <class T>
bool read_value(const json::value& value, std::vector<T>& out) {
  if (!value.is_array()) return false;
  for (const json::value& item : value.get_array()) {
    if (!read_value(item, out.emplace_back())) return false;
  }
  return true;
}

Status wrong_field(std::string_view name, std::string_view why) {
  return {StatusCode::kInvalidArgument, "\"" + std::string(name) + "\" " + std::string(why)};
}

/// Reads an optional field and removes it, so that only unknown fields remain in the end.
template <class T>
Status take_field(json::object& object, const char* name, T& out) {
  const json::value* value = object.if_contains(name);
  if (value != nullptr && !read_value(*value, out)) {
    return wrong_field(name, "does not have the form that /openapi.json describes");
  }
  object.erase(name);
  return Status::ok();
}

template <class Enum, class Names>
Status take_word(json::object& object, const char* name, const Names& words, Enum& out) {
  const json::value* value = object.if_contains(name);
  std::string allowed = "must be one of:";
  for (size_t i = 0; i < words.size(); ++i) {
    if (words[i].empty()) continue;
    allowed.append(" ").append(words[i]);
    if (value == nullptr || !value->is_string() || value->get_string() != words[i]) continue;
    out = static_cast<Enum>(i);
    object.erase(name);
    return Status::ok();
  }
  return wrong_field(name, allowed);
}

Status parse_object(std::string_view body, json::object& out) {
  boost::system::error_code error;
  json::value document = json::parse({body.data(), body.size()}, error);
  if (error || !document.is_object()) {
    return {StatusCode::kInvalidArgument, "the body is not a JSON object"};
  }
  out = std::move(document.get_object());
  return Status::ok();
}

}  // namespace

std::string restores_json(const registry::Restores& restores) {
  responses::Restores shown{.recorded = true};
  for (const registry::RestoreRecord& restore : restores) {
    const absl::Time taken = absl::FromUnixMillis(static_cast<int64_t>(restore.source.taken_ms));
    shown.restores.push_back(
        {.run = restore.run,
         .cluster = restore.source.cluster.value,
         .taken_unix_ms = restore.source.taken_ms,
         .part = restore.source.part,
         .groups = responses::numbers_of(restore.scope.groups),
         .files = restore.files,
         .files_done = restore.position.file,
         .rows_done = restore.position.row,
         .state = std::string(kStateNames[static_cast<size_t>(restore.state)]),
         .kind = restore.is_full() ? "full" : "partial",
         .taken = absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", taken, absl::UTCTimeZone()),
         .started_unix_ms = restore.started_ms});
    for (const registry::RestoreSpan& span : restore.scope.spans) {
      shown.restores.back().spans.push_back({encode_base64(span.start), encode_base64(span.end)});
    }
  }
  return responses::json_text(shown);
}

Result<registry::Restores> restores_from(const responses::Restores& shown) {
  const Status malformed(StatusCode::kInternal, "the response is not a valid list of restores");
  registry::Restores restores;
  for (const responses::Restore& each : shown.restores) {
    const auto state = std::ranges::find(kStateNames, each.state);
    if (state == kStateNames.end()) return malformed;
    registry::RestoreRecord& restore = restores.emplace_back();
    restore.state = static_cast<registry::RestoreState>(state - kStateNames.begin());
    restore.run = each.run;
    restore.source = {ClusterId(each.cluster), each.taken_unix_ms, each.part};
    restore.files = each.files;
    restore.position = {each.files_done, each.rows_done};
    restore.started_ms = each.started_unix_ms;
    for (const uint64_t group : each.groups) restore.scope.groups.emplace_back(group);
    for (const responses::RestoredSpan& span : each.spans) {
      std::optional<std::string> start = decode_lenient_base64(span.start_base64);
      std::optional<std::string> end = decode_lenient_base64(span.end_base64);
      if (!start || !end) return malformed;
      restore.scope.spans.push_back({std::move(*start), std::move(*end)});
    }
  }
  return restores;
}

std::string restore_update_json(const registry::UpdateRestore& update) {
  const std::string_view action = kActionNames[static_cast<size_t>(update.action)];
  if (update.action == registry::UpdateRestore::Action::kReservePorts) {
    return json::serialize(json::object{
        {"action", action}, {"ports", json::array(update.ports.begin(), update.ports.end())}});
  }
  json::array groups;
  for (const GroupId group : update.scope.groups) groups.emplace_back(to_string(group));
  json::array spans;
  for (const registry::RestoreSpan& span : update.scope.spans) {
    spans.push_back(json::object{{"start_base64", encode_base64(span.start)},
                                 {"end_base64", encode_base64(span.end)}});
  }
  return json::serialize(json::object{{"run", std::to_string(update.run)},
                                      {"cluster", to_string(update.source.cluster)},
                                      {"taken_unix_ms", update.source.taken_ms},
                                      {"part", std::to_string(update.source.part)},
                                      {"groups", std::move(groups)},
                                      {"spans", std::move(spans)},
                                      {"files", update.files},
                                      {"files_done", update.position.file},
                                      {"rows_done", update.position.row},
                                      {"action", action},
                                      {"previous_run", std::to_string(update.previous_run)}});
}

Result<registry::UpdateRestore> parse_restore_update(std::string_view body) {
  json::object object;
  MR_RETURN_IF_ERROR(parse_object(body, object));
  registry::UpdateRestore update;
  MR_RETURN_IF_ERROR(take_word(object, "action", kActionNames, update.action));
  if (update.action == registry::UpdateRestore::Action::kReservePorts) {
    if (!object.contains("ports")) return wrong_field("ports", "is missing");
    MR_RETURN_IF_ERROR(take_field(object, "ports", update.ports));
    if (object.empty()) return update;
    return wrong_field(std::string(object.begin()->key()), "does not belong to this action");
  }
  MR_RETURN_IF_ERROR(take_field(object, "previous_run", update.previous_run));
  if (!object.contains("run")) return wrong_field("run", "is missing");
  MR_RETURN_IF_ERROR(take_field(object, "run", update.run));
  MR_RETURN_IF_ERROR(take_field(object, "cluster", update.source.cluster.value));
  MR_RETURN_IF_ERROR(take_field(object, "taken_unix_ms", update.source.taken_ms));
  MR_RETURN_IF_ERROR(take_field(object, "part", update.source.part));
  MR_RETURN_IF_ERROR(take_field(object, "groups", update.scope.groups));
  MR_RETURN_IF_ERROR(take_field(object, "spans", update.scope.spans));
  MR_RETURN_IF_ERROR(take_field(object, "files", update.files));
  MR_RETURN_IF_ERROR(take_field(object, "files_done", update.position.file));
  MR_RETURN_IF_ERROR(take_field(object, "rows_done", update.position.row));
  if (object.empty()) return update;
  return wrong_field(std::string(object.begin()->key()), "is not a known field");
}

}  // namespace multiraft::backup
