#include "cluster_api.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <utility>

#include "api/backup_json.h"
#include "backup/restore_json.h"
#include "base/assert.h"
#include "base/base64.h"
#include "base/range_groups.h"
#include "continuous/times.h"
#include "http/uri.h"
#include "kv/command.h"
#include "responses/json_fields.h"
#include "responses/writer.h"
#include "service/health/backup_health.h"

namespace multiraft::backup_sim {
namespace {

namespace json = boost::json;
using client::Response;
using responses::number_in;
using responses::text_in;

constexpr int64_t kHeartbeatNs = 10 * kSecond;

Response respond(int status, std::string body = {}) {
  return {status, {}, std::move(body), "node:9001"};
}
Response respond_with(const json::value& document) {
  return respond(200, json::serialize(document));
}
Response problem(int status, const std::string& code, const std::string& detail = "refused") {
  Response response = respond(status, json::serialize(json::object{
                                          {"status", status}, {"code", code}, {"detail", detail}}));
  response.fields.push_back({"Content-Type", "application/problem+json"});
  return response;
}
Response respond_to(const registry::RegistryOutcome& outcome, int status) {
  if (outcome.is_ok()) return respond(status);
  if (outcome.code == registry::RegistryCode::kInvalid) {
    return problem(400, "bad_request", outcome.text);
  }
  const bool is_elsewhere = outcome.code == registry::RegistryCode::kWrongLocation;
  return problem(409, is_elsewhere ? "wrong_location" : "conflict", outcome.text);
}

uint64_t leading_number(const std::string& text) {
  uint64_t number = 0;
  const std::string digits = text.substr(0, text.find_first_not_of("0123456789"));
  return absl::SimpleAtoi(digits, &number) ? number : 0;
}

/// One request. Its methods return nothing for a route that they do not know.
class Handler {
 public:
  Handler(Cluster& cluster, int64_t now_ns, const client::Request& request)
      : cluster_(cluster), now_ns_(now_ns), request_(request) {
    const size_t mark = request.target.find('?');
    path_ = absl::StrSplit(request.target.substr(0, mark), '/');
    path_.resize(std::max<size_t>(path_.size(), 5));
    if (mark != std::string::npos) query_ = "&" + request.target.substr(mark + 1);
    if (collection() != "backups") body_ = responses::parse_json(request.body);
  }

  std::optional<Response> run() {
    if (path_[1] == "livez") {
      Response alive = respond(200);
      alive.fields.push_back({"Multiraft-Time", std::to_string(cluster_.clock.now_ms())});
      return alive;
    }
    if (collection() == "backups") return serve_backups();
    if (collection() == "feeds") return serve_feeds();
    if (collection() == "snapshots") return serve_snapshots();
    if (collection() == "groups") return name().empty() ? serve_group_list() : serve_group();
    if (collection() == "ranges") return serve_ranges();
    if (collection() == "restores") return serve_restores();
    return serve_cluster();
  }

 private:
  const std::string& collection() const { return path_[2]; }
  const std::string& name() const { return path_[3]; }
  bool is(std::string_view method, std::string_view action = "") const {
    return request_.method == method && path_[4] == action;
  }
  std::string parameter(const std::string& parameter_name) const {
    const size_t at = query_.find("&" + parameter_name + "=");
    if (at == std::string::npos) return {};
    const size_t begin = at + parameter_name.size() + 2;
    std::string value;
    MR_ASSERT(http::percent_decode(query_.substr(begin, query_.find('&', begin) - begin), value));
    return value;
  }
  bool is_keyspace_available() const {
    return std::ranges::none_of(cluster_.unavailable, is_range_group);
  }

  std::optional<Response> serve_cluster() {
    if (collection() == "auth" && name() == "users" && request_.method == "PUT") {
      cluster_.put_user(path_[4]);
      return respond(200);
    }
    if (!is("GET")) return std::nullopt;
    if (collection() == "cluster") {
      return respond_with({{"id", to_string(cluster_.view().cluster())},
                           {"cluster_version", cluster_.view().cluster_version()}});
    }
    if (collection() == "nodes") return respond(200, R"({"nodes":[{"id":1,"state":"live"}]})");
    if (collection() == "health") return respond(200, "{}");
    if (collection() == "operations") return respond(200, R"({"operations":[]})");
    if (collection() == "placement") return respond(200, R"({"paused":false})");
    if (name() == "whoami") return respond(200, R"({"security":"off"})");
    if (collection() == "kv") return respond_with({{"count", cluster_.keys().current().size()}});
    return std::nullopt;
  }

  /// Nothing if the change was made.
  std::optional<Response> change_backup() {
    const uint64_t now_ms = cluster_.clock.now_ms();
    registry::ReportBackup report{.name = name(), .now_ms = now_ms};
    registry::NoteBackupEvent event{.name = name(), .now_ms = now_ms};
    const std::string fault = is("DELETE") ? ""
                              : is("PUT")  ? api::parse_backup_report(request_.body, report)
                                           : api::parse_backup_event(request_.body, event);
    if (!fault.empty()) return problem(400, "bad_request", fault);
    const registry::RegistryOutcome outcome = is("DELETE")
                                                  ? cluster_.apply(registry::DeleteBackup{name()})
                                              : is("PUT") ? cluster_.apply(report)
                                                          : cluster_.apply(event);
    if (outcome.is_ok()) return std::nullopt;
    if (outcome.code == registry::RegistryCode::kNotFound) return problem(404, "no_such_backup");
    return respond_to(outcome, 200);
  }

  std::optional<Response> serve_backups() {
    if (!is("GET")) {
      if (std::optional<Response> refusal = change_backup()) return refusal;
    }
    if (is("DELETE")) return respond(204);
    responses::BackupRecords list;
    for (const service::BackupHealth& backup :
         service::assess_backups(*cluster_.view().backups(), cluster_.clock.now_ms())) {
      list.backups.push_back(api::backup_response(backup));
      if (backup.record.name == name())
        return respond(200, responses::json_text(list.backups.back()));
    }
    return name().empty() ? respond(200, responses::json_text(list))
                          : problem(404, "no_such_backup");
  }

  std::optional<Response> serve_feeds() {
    const uint64_t revision = cluster_.keys().last_number();
    if (!is("GET") && !is_keyspace_available()) return problem(503, "unavailable");
    if (is("PUT")) {
      Cluster::Feed& feed =
          cluster_.feeds.try_emplace(name(), Cluster::Feed{.kept_after = revision}).first->second;
      feed.is_compact |= responses::find_field(body_, "compact") != nullptr;
    }
    const auto found = cluster_.feeds.find(name());
    if (found == cluster_.feeds.end()) return problem(404, "no_such_feed");
    Cluster::Feed& feed = found->second;
    if (is("GET") || is("PUT")) {
      return respond_with(
          {{"state", feed.is_lost ? "lost" : "active"}, {"compact", feed.is_compact}});
    }
    if (is("POST", "restart")) {
      if (std::exchange(feed.is_lost, false)) feed.kept_after = revision;
      return respond(204);
    }
    if (!is("POST", "open") && number_in(body_, "session") != feed.session) {
      return problem(409, "feed_taken_over");
    }
    const uint64_t position = number_in(body_, "position").value_or(0);
    if (feed.is_lost || (position < feed.kept_after && !is("POST", "ack"))) {
      return problem(410, "history_gone");
    }
    if (is("POST", "open")) {
      feed.session = ++cluster_.last_id;
      return respond_with({{"session", std::to_string(feed.session)}});
    }
    if (is("POST", "ack")) {
      feed.kept_after = std::max(feed.kept_after, position);
      return respond(204);
    }
    if (!is("POST", "read")) return std::nullopt;
    Response stream = respond(200);
    stream.fields.push_back({"Content-Type", "text/event-stream"});
    return stream;
  }

  std::optional<Response> serve_snapshots() {
    std::erase_if(cluster_.snapshots,
                  [this](const auto& snapshot) { return snapshot.second.expires_ns < now_ns_; });
    const int64_t expires_ns =
        now_ns_ + static_cast<int64_t>(number_in(body_, "ttl").value_or(0)) * kSecond;
    if (is("DELETE")) {
      cluster_.snapshots.erase(name());
      return respond(204);
    }
    if (is("PATCH")) {
      if (!cluster_.snapshots.contains(name())) return problem(410, "snapshot_expired");
      cluster_.snapshots[name()].expires_ns = expires_ns;
      return respond(204);
    }
    if (!is_keyspace_available()) return problem(503, "unavailable");
    const std::string id = std::to_string(++cluster_.last_id);
    const uint64_t revision = cluster_.keys().last_number();
    cluster_.snapshots[id] = {revision, expires_ns};
    return respond(201, json::serialize(json::object{
                            {"id", id},
                            {"position", std::to_string(revision)},
                            {"time", continuous::time_text(cluster_.clock.now_ms())}}));
  }

  json::object describe_group(GroupId id) const {
    json::object group{{"id", id.value}};
    if (const registry::StoreRecord* store = cluster_.view().store(id)) {
      json::object etcd{{"port", store->settings.port}};
      if (store->restoring) etcd["restoring"] = true;
      group["etcd"] = std::move(etcd);
    }
    return group;
  }

  registry::RegistryOutcome create_group(const json::value& group) {
    std::optional<registry::StoreRecord> store;
    if (const json::value* etcd = responses::find_field(group, "etcd")) {
      store.emplace().settings.port = static_cast<uint32_t>(number_in(*etcd, "port").value_or(0));
      store->restoring = true;
    }
    return cluster_.create_group(GroupId(number_in(group, "id").value_or(0)), store);
  }

  std::optional<Response> serve_group_list() {
    json::array groups;
    if (is("GET")) {
      for (const auto& [id, history] : cluster_.groups()) {
        if (history.current()) groups.push_back(describe_group(id));
      }
      return respond_with(json::object{{"groups", std::move(groups)}});
    }
    if (!body_.is_array()) return respond_to(create_group(body_), 201);
    for (const json::value& group : body_.get_array()) {
      groups.push_back(json::object{{"id", number_in(group, "id").value_or(0)},
                                    {"status", respond_to(create_group(group), 201).status}});
    }
    return respond_with(groups);
  }

  std::optional<Response> serve_group() {
    const GroupId id(leading_number(name()));
    if (cluster_.view().group(id) == nullptr) return problem(404, "no_such_group");
    if (is("GET")) return respond_with(describe_group(id));
    if (cluster_.unavailable.contains(id)) return problem(503, "unavailable");
    if (is("PATCH")) {
      return respond_to(cluster_.apply(registry::ChangeStore{id, {.ends_restoration = true}}), 200);
    }
    if (is("GET", "kv")) {
      return respond_with({{"count", cluster_.groups().at(id).current()->size()}});
    }
    if (is("POST", "load")) {
      kv::CommandView command;
      // The leader appends its time to a stamped command.
      const SharedBytes entry = kv::is_stamped(request_.body)
                                    ? kv::with_time(request_.body, kv::WallTime(1))
                                    : SharedBytes::copy_of(request_.body);
      if (kv::decode_command(entry.view(), command) != kv::ResultCode::kApplied)
        return problem(400, "bad_request");
      Rows rows;
      for (const kv::LoadedRow& row : command.load.rows) rows.emplace(row.key, row.stored);
      cluster_.load(id, rows);
      return respond(204);
    }
    if (!is("GET", "backup")) return std::nullopt;
    if (!is_range_group(id)) return respond(200, cluster_.backup_of(id, 0));
    const auto snapshot = cluster_.snapshots.find(parameter("snapshot"));
    if (snapshot == cluster_.snapshots.end() || snapshot->second.expires_ns < now_ns_) {
      return problem(410, "snapshot_expired");
    }
    return respond(200, cluster_.backup_of(id, snapshot->second.revision));
  }

  std::optional<Response> serve_ranges() {
    if (name() == "split") {
      for (const json::value& key : responses::list_in(body_, "keys_base64")) {
        cluster_.split(responses::bytes_in(json::object{{"key_base64", key}}, "key"));
      }
      return respond(204);
    }
    if (!name().empty()) return std::nullopt;
    const std::string key = decode_base64(parameter("key_base64")).value_or("");
    json::array ranges;
    cluster_.view().ranges().for_each([&](const registry::RangeEntry& range) {
      if (!key.empty() && !range.contains(key)) return;
      ranges.push_back(
          json::object{{"id", to_string(range.group)}, {"start", range.start}, {"end", range.end}});
    });
    return respond_with(json::object{{"ranges", std::move(ranges)}});
  }

  std::optional<Response> serve_restores() {
    if (is("GET")) return respond(200, backup::restores_json({true, cluster_.view().restores()}));
    Result<registry::UpdateRestore> update = backup::parse_restore_update(request_.body);
    if (!update) return problem(400, "bad_request", update.status().message());
    update->now_ms = cluster_.clock.now_ms();
    return respond_to(cluster_.apply(*update), 204);
  }

  Cluster& cluster_;
  const int64_t now_ns_;
  const client::Request& request_;
  std::vector<std::string> path_;  ///< "", "v1", the collection, the name and the action.
  std::string query_;
  json::value body_;
};

}  // namespace

Response handle_request(Cluster& cluster, int64_t now_ns, const client::Request& request) {
  std::optional<Response> response = Handler(cluster, now_ns, request).run();
  if (response) return std::move(*response);
  if (cluster.unknown_request.empty()) {
    cluster.unknown_request = request.method + " " + request.target;
  }
  return problem(404, "no_such_path");
}

FeedStream::FeedStream(Cluster& cluster, const client::Request& request) : cluster_(cluster) {
  const std::vector<std::string> path = absl::StrSplit(request.target, '/');
  const json::value body = responses::parse_json(request.body);
  feed_ = path.at(3);
  session_ = number_in(body, "session").value_or(0);
  position_ = number_in(body, "position").value_or(0);
  reports_idle_ = responses::find_field(body, "idle") != nullptr;
  interval_ns_ =
      static_cast<int64_t>(leading_number(text_in(body, "checkpoint"))) * env::kMillisecond;
}

bool FeedStream::is_requested_by(const client::Request& request) {
  return request.target.starts_with("/v1/feeds/") && request.target.ends_with("/read");
}

bool FeedStream::is_open() const {
  const auto feed = cluster_.feeds.find(feed_);
  return feed != cluster_.feeds.end() && !feed->second.is_lost && feed->second.session == session_;
}

int64_t FeedStream::pause_ns() const { return std::min(interval_ns_, kHeartbeatNs); }

std::string FeedStream::next(int64_t now_ns) {
  std::string text;
  for (; position_ < cluster_.keys().last_number(); needs_checkpoint_ = true) {
    for (const FeedEvent& event : cluster_.events_of(++position_)) {
      absl::StrAppend(&text, "event: ", event.name, "\ndata: ", event.data, "\n\n");
    }
  }
  const char* name = "progress";
  // A checkpoint needs every range.
  if (now_ns >= checkpoint_at_ns_ && std::ranges::none_of(cluster_.unavailable, is_range_group)) {
    checkpoint_at_ns_ = now_ns + interval_ns_;
    if (reports_idle_) name = "idle";
    if (std::exchange(needs_checkpoint_, false)) name = "checkpoint";
  }
  absl::StrAppend(&text, "event: ", name, "\nid: ", position_, "\ndata: {\"time\":\"",
                  continuous::time_text(cluster_.clock.now_ms()), "\"}\n\n");
  return text;
}

}  // namespace multiraft::backup_sim
