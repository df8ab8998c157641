#pragma once
// The routes about snapshots, feeds, fences and the records of backups.

#include <string>
#include <string_view>

#include "client/api/call.h"
#include "responses/backups.h"
#include "responses/fences.h"
#include "responses/history.h"

namespace multiraft::client_api {

inline Call<responses::KeyspaceSnapshots> list_snapshots() {
  return {make_request("GET", "/v1/snapshots"), {"a list of snapshots", "snapshots"}};
}

inline Call<responses::Feeds> list_feeds() {
  return {make_request("GET", "/v1/feeds"), {"a list of feeds", "feeds"}};
}
inline Call<responses::Feed> get_feed(std::string_view name) {
  return {make_request("GET", "/v1/feeds" + segment(name)), {"a feed", "state"}};
}
inline Call<responses::Feed> put_feed(std::string_view name, const json::value& body) {
  return {make_request("PUT", "/v1/feeds" + segment(name), body)};
}
inline Call<> acknowledge_feed(std::string_view name, const json::value& body) {
  return {make_request("POST", "/v1/feeds" + segment(name) + "/ack", body)};
}
inline Call<> delete_feed(std::string_view name) {
  return {make_request("DELETE", "/v1/feeds" + segment(name))};
}

inline Call<responses::Fences> list_fences() {
  return {make_request("GET", "/v1/fences"), {"a list of fences", "fences"}};
}

/// Only for showing the document, because src/backup has a parser of its own for it.
inline Call<> show_restores() {
  return {make_request("GET", "/v1/restores"), {"a list of restores", "restores"}};
}

inline Call<responses::BackupRecords> list_backups() {
  return {make_request("GET", "/v1/backups"), {"a list of backups", "backups"}};
}
inline Call<responses::BackupRecord> get_backup(std::string_view name) {
  return {make_request("GET", "/v1/backups" + segment(name)), {"the record of a backup", "name"}};
}
inline Call<> delete_backup(std::string_view name) {
  return {make_request("DELETE", "/v1/backups" + segment(name))};
}

}  // namespace multiraft::client_api
