#include "cli/rows/entry_decoder.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/base64.h"
#include "cli/output.h"

namespace multiraft::cli {
namespace {

using Origin = EntryDecoder::Origin;
using FieldKind = JsonField::Kind;

/// An etag, as `scan -o json` prints it, is dropped, because the cluster assigns a new one.
constexpr std::string_view kRowFieldNames[] = {"key",        "key_base64", "value", "value_base64",
                                               "expires_at", "ttl",        "etag"};
constexpr std::string_view kConsulFieldNames[] = {"key", "value", "flags", "namespace",
                                                  "partition"};
constexpr std::string_view kConsulApiFieldNames[] = {"Key",       "Value",       "Flags",
                                                     "Namespace", "Partition",   "Session",
                                                     "LockIndex", "CreateIndex", "ModifyIndex"};
constexpr std::string_view kEtcdFieldNames[] = {"key",          "value",   "create_revision",
                                                "mod_revision", "version", "lease"};

/// Fields that are lost, unless they have their default.
struct LostField {
  std::string_view name;
  std::string_view api_name;
  std::string_view note;
  std::string_view risk;
};
constexpr LostField kLostFields[] = {
    {"flags", "Flags", "flags are not imported", risks::kLostFlags},
    {"", "Session", "sessions are not imported, so their keys are not locked and will not expire",
     risks::kLostSessions},
    {"namespace", "Namespace", "namespaces are not imported, so all keys share one keyspace",
     risks::kLostNamespaces},
    {"partition", "Partition", "partitions are not imported, so all keys share one keyspace",
     risks::kLostNamespaces}};

Status bad_entry(std::string why) { return {StatusCode::kInvalidArgument, std::move(why)}; }

/// Names such as "version" and "Key" do not decide, because they are common in other files too.
Origin origin_of_entry(const JsonEntry& entry) {
  if (entry.contains("flags")) return Origin::kConsul;
  if (entry.contains("Flags")) return Origin::kConsulApi;
  const bool has_revision = entry.contains("mod_revision") || entry.contains("create_revision");
  return has_revision ? Origin::kEtcd : Origin::kRow;
}

std::string store_name(Origin origin) { return origin == Origin::kEtcd ? "etcd" : "Consul"; }

Status check_entry_fields(const JsonEntry& entry, Origin origin) {
  std::span<const std::string_view> names = kRowFieldNames;
  if (origin == Origin::kConsul) names = kConsulFieldNames;
  if (origin == Origin::kConsulApi) names = kConsulApiFieldNames;
  if (origin == Origin::kEtcd) names = kEtcdFieldNames;
  constexpr std::string_view kTextNames[] = {"key",   "key_base64",   "Key",       "value",
                                             "Value", "value_base64", "expires_at"};
  for (const auto& [name, field] : entry) {
    if (std::ranges::find(names, name) == names.end()) {
      const std::string unknown = "the field \"" + name.substr(0, 40) + "\" is unknown";
      if (origin != Origin::kRow) {
        return bad_entry(unknown + " in an export of " + store_name(origin) + "; remove it");
      }
      return bad_entry(unknown +
                       "; a row has key, value, and expires_at or ttl. If the values are base64, "
                       "name their field value_base64");
    }
    if (field.kind == FieldKind::kOther ||
        (field.kind == FieldKind::kNumber && std::ranges::count(kTextNames, name) > 0)) {
      return bad_entry("\"" + name + "\" is not a string: put it in quotes");
    }
  }
  return Status::ok();
}

Result<Row> decode_plain_row(JsonEntry& entry) {
  RowFields fields;
  for (auto& [name, field] : entry) {
    std::optional<std::string>* place = fields.find(name);
    if (place != nullptr && field.kind != FieldKind::kNull) *place = std::move(field.text);
  }
  if (!fields.value && entry.contains("value") && fields.value_base64.value_or("").empty()) {
    return bad_entry("the value is null; remove the row, or write \"\" to store an empty value");
  }
  return std::move(fields).to_row();
}

/// Accepts only the base64 that Consul and etcd write. Much plain text would pass a lenient
/// decoder.
Status decode_exact_base64(const char* name, Origin origin, std::string& text) {
  std::optional<std::string> bytes = decode_base64(text);
  if (!bytes || encode_base64(*bytes) != text) {
    return bad_entry(std::string("the ") + name + " is not base64, as it is in an export of " +
                     store_name(origin) +
                     "; if it is decoded already, write one object per line with only the fields "
                     "key and value");
  }
  text = std::move(*bytes);
  return Status::ok();
}

}  // namespace

Result<Row> EntryDecoder::decode(JsonEntry entry, Place place) {
  const Origin origin = place == Place::kEtcdResponse ? Origin::kEtcd : origin_of_entry(entry);
  if (origin == Origin::kRow && place == Place::kList) {
    return bad_entry(
        "a list is read only if it is an export of Consul or etcd. If its values are text, convert "
        "it with `jq -c '.[]'`; if they are base64, with `jq -c '.[] | {key, value_base64: "
        ".value}'`");
  }
  MR_RETURN_IF_ERROR(check_entry_fields(entry, origin));
  MR_RETURN_IF_ERROR(take_origin(origin));
  return origin == Origin::kRow ? decode_plain_row(entry) : decode_other_store(entry);
}

Status EntryDecoder::take_origin(Origin origin) {
  if (!origin_ && origin == Origin::kEtcd) {
    notes_.push_back(
        {"this is an export of etcd: keys and values are decoded from base64, and revisions are "
         "not "
         "imported"});
  } else if (!origin_ && origin != Origin::kRow) {
    notes_.push_back({"this is an export of Consul: values are decoded from base64"});
  }
  if (std::exchange(origin_, origin).value_or(origin) == origin) return Status::ok();
  return bad_entry(
      "the fields differ from those of the first row, so it is unclear whether the value is "
      "base64; import the exports of different stores separately");
}

Result<Row> EntryDecoder::decode_other_store(JsonEntry& entry) {
  const Origin origin = *origin_;
  const bool is_api = origin == Origin::kConsulApi;
  RowFields fields;
  if (const auto key = entry.find(is_api ? "Key" : "key"); key != entry.end()) {
    fields.key = std::move(key->second.text);
  }
  // For an empty value, Consul's HTTP API writes null, and etcd leaves out the field.
  const auto value = entry.find(is_api ? "Value" : "value");
  if (value != entry.end()) fields.value = std::move(value->second.text);
  if (origin == Origin::kEtcd) {
    const auto lease = entry.find("lease");
    if (lease != entry.end() && lease->second.kind != FieldKind::kNull &&
        lease->second.text != "0") {
      return bad_entry(
          "the key has a lease, which cannot be imported, so it would never expire. Leave such "
          "keys out with `jq -c '.kvs[] | select(.lease == null)'`, or make them permanent with "
          "`jq -c '.kvs[] | del(.lease)'`");
    }
    (fields.value && value->second.kind != FieldKind::kNull ? has_values_ : lacks_values_) = true;
    if (!fields.value) fields.value.emplace();
    if (fields.key) MR_RETURN_IF_ERROR(decode_exact_base64("key", origin, *fields.key));
  }
  if (fields.value) MR_RETURN_IF_ERROR(decode_exact_base64("value", origin, *fields.value));
  Result<Row> row = std::move(fields).to_row();
  for (size_t i = 0; row && i < std::size(kLostFields); ++i) {
    const auto field = entry.find(is_api ? kLostFields[i].api_name : kLostFields[i].name);
    if (field == entry.end()) continue;
    const std::string& text = field->second.text;
    if (text.empty() || text == "0" || text == "default") continue;
    if (Loss& loss = losses_[i]; loss.keys++ == 0) loss.first_key = row->key;
  }
  return row;
}

Status EntryDecoder::check_values() {
  const bool has_only_keys = lacks_values_ && !has_values_;
  has_values_ = lacks_values_ = false;
  if (!has_only_keys) return Status::ok();
  return bad_entry(
      "no key has a value; export them without --keys-only. If all values are really empty, add "
      "\"value\":\"\" to an entry");
}

void EntryDecoder::note_losses() {
  for (const auto& [position, loss] : std::exchange(losses_, {})) {
    notes_.push_back({std::string(kLostFields[position].note) +
                          "; keys affected: " + std::to_string(loss.keys) + ", the first is \"" +
                          printable(loss.first_key.substr(0, 100)) + "\"",
                      kLostFields[position].risk});
  }
}

}  // namespace multiraft::cli
