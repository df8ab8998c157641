#include "cluster_api.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <utility>

#include "api/backup_json.h"
#include "backup/agent/times.h"
#include "backup/restore_json.h"
#include "base/range_groups.h"
#include "key_api.h"
#include "kv/command.h"
#include "responses/json_fields.h"
#include "responses/writer.h"
#include "route.h"
#include "service/health/backup_health.h"

namespace multiraft::backup_sim {
namespace {

namespace json = boost::json;
using client::Response;
using responses::number_in;
using responses::text_in;

constexpr int64_t kHeartbeatNs = 10 * kSecond;

/// Its methods return nothing for a route that they do not know.
class Handler : private Route {
 public:
  Handler(Cluster& cluster, int64_t now_ns, const client::Request& whole)
      : Route(whole), cluster_(cluster), now_ns_(now_ns) {}

  std::optional<Response> run() {
    if (path[1] == "livez") {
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
    if (collection() == "auth") return serve_access();
    if (collection() == "fences") return serve_fences(cluster_, *this);
    if (collection() == "kv" || collection() == "txn") return serve_keys(cluster_, *this);
    return serve_cluster();
  }

 private:
  bool is_keyspace_available() const { return cluster_.is_available({}); }

  std::optional<Response> serve_access() {
    if (name() == "whoami") return respond(200, R"({"security":"strict"})");
    if (name() == "users") return path[4].empty() ? list_users() : serve_user(path[4]);
    if (name() != "revocations") return std::nullopt;
    if (request.method == "PUT")
      return respond_to(cluster_.apply(registry::RevokeKey{{path[4]}}), 200);
    json::array revocations;
    for (const registry::Revocation& each : cluster_.view().keys()->revoked) {
      revocations.push_back(json::object{{"fingerprint", each.fingerprint}});
    }
    return respond_with(json::object{{"revocations", std::move(revocations)}});
  }

  Response list_users() const {
    json::array users;
    for (const auto& user : cluster_.view().users()->users()) {
      users.push_back(json::object{{"name", user->name}});
    }
    return respond_with(json::object{{"users", std::move(users)}});
  }

  Response serve_user(const std::string& user_name) {
    const bool is_token = path.size() > 5;
    if (request.method == "PUT" && !is_token) {
      return respond_to(cluster_.apply(registry::PutUser{user_name, {}}), 200);
    }
    const auto user = cluster_.view().users()->find(user_name);
    if (user == nullptr) return problem(404, "no_such_user");
    if (request.method == "PUT") {
      const auth::Token token{auth::from_hex(text_in(body, "sha256")).value_or(""),
                              *agent::typed_time(text_in(body, "created_at"))};
      return respond_to(cluster_.apply(registry::AddToken{user_name, token}), 200);
    }
    if (request.method == "DELETE") {
      const uint64_t id = is_token ? auth::parse_id(path.back()).value_or(0) : 0;
      return respond_to(is_token ? cluster_.apply(registry::RevokeToken{user_name, id})
                                 : cluster_.apply(registry::DeleteUser{user_name}),
                        204);
    }
    json::array tokens;
    for (const auth::Token& token : user->tokens) {
      tokens.push_back(json::object{{"id", auth::id_text(auth::id_of(token.hash))}});
    }
    return respond_with(json::object{{"tokens", std::move(tokens)}});
  }

  json::object describe_epoch() const {
    const registry::Epoch& epoch = cluster_.view().epoch();
    if (epoch.cause == registry::EpochCause::kFirst) return {{"id", epoch.text()}};
    return {{"id", epoch.text()},
            {"parent", epoch.parent},
            {"cause", epoch.cause == registry::EpochCause::kCopy ? "copy" : "restore"},
            {"began_at", agent::time_text(epoch.began_ms)}};
  }

  std::optional<Response> serve_cluster() {
    if (is("POST") && name() == "epoch") {
      const registry::RegistryOutcome outcome =
          cluster_.apply(registry::BeginEpoch{.previous = text_in(body, "previous"),
                                              .id = static_cast<uint32_t>(now_ns_),
                                              .now_ms = cluster_.clock.now_ms()});
      return outcome.is_ok() ? respond_with(describe_epoch()) : respond_to(outcome, 200);
    }
    if (!is("GET")) return std::nullopt;
    if (collection() == "cluster") {
      return respond_with({{"id", to_string(cluster_.view().cluster())},
                           {"cluster_version", cluster_.view().cluster_version()},
                           {"epoch", describe_epoch()}});
    }
    if (collection() == "nodes") return respond(200, R"({"nodes":[{"id":1,"state":"live"}]})");
    if (collection() == "health") return respond(200, "{}");
    if (collection() == "operations") return respond(200, R"({"operations":[]})");
    if (collection() == "placement") return respond(200, R"({"paused":false})");
    return std::nullopt;
  }

  /// Nothing if the change was made.
  std::optional<Response> change_backup() {
    const uint64_t now_ms = cluster_.clock.now_ms();
    registry::ReportBackup report{.name = name(), .now_ms = now_ms};
    registry::NoteBackupEvent event{.name = name(), .now_ms = now_ms};
    const std::string fault = is("DELETE") ? ""
                              : is("PUT")  ? api::parse_backup_report(request.body, report)
                                           : api::parse_backup_event(request.body, event);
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
         service::describe_backups(cluster_.view(), cluster_.clock.now_ms())) {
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
      feed.is_compact |= responses::find_field(body, "compact") != nullptr;
    }
    const auto found = cluster_.feeds.find(name());
    if (found == cluster_.feeds.end()) return problem(404, "no_such_feed");
    Cluster::Feed& feed = found->second;
    if (is("DELETE")) {
      cluster_.feeds.erase(found);
      return respond(204);
    }
    if (is("GET") || is("PUT")) {
      return respond_with(
          {{"state", feed.is_lost ? "lost" : "active"}, {"compact", feed.is_compact}});
    }
    if (is("POST", "restart")) {
      if (std::exchange(feed.is_lost, false)) feed.kept_after = revision;
      return respond(204);
    }
    if (!is("POST", "open") && number_in(body, "session") != feed.session) {
      return problem(409, "feed_taken_over");
    }
    const uint64_t position = number_in(body, "position").value_or(0);
    if (feed.is_lost || position > revision || (position < feed.kept_after && !is("POST", "ack"))) {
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
        now_ns_ + static_cast<int64_t>(number_in(body, "ttl").value_or(0)) * kSecond;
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
    if (cluster_.fence_on({}, registry::FencePhase::kAll) != nullptr) return problem(503, "fenced");
    const std::string id = std::to_string(++cluster_.last_id);
    const uint64_t revision = cluster_.keys().last_number();
    cluster_.snapshots[id] = {revision, expires_ns};
    return respond(
        201, json::serialize(json::object{{"id", id},
                                          {"position", std::to_string(revision)},
                                          {"time", agent::time_text(cluster_.clock.now_ms())}}));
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
    if (!body.is_array()) return respond_to(create_group(body), 201);
    for (const json::value& group : body.get_array()) {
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
      json::array items;
      for (const auto& [key, row] : *cluster_.groups().at(id).current()) {
        items.push_back(json::object{{"key", key}});
      }
      return respond_with({{"count", items.size()}, {"items", items}});
    }
    if (is("POST", "load")) {
      kv::CommandView command;
      // The leader appends its time to a stamped command.
      const SharedBytes entry = kv::is_stamped(request.body)
                                    ? kv::with_time(request.body, kv::WallTime(1))
                                    : SharedBytes::copy_of(request.body);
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
      for (const json::value& key : responses::list_in(body, "keys_base64")) {
        cluster_.split(responses::bytes_in(json::object{{"key_base64", key}}, "key"));
      }
      return respond(204);
    }
    if (!name().empty()) return std::nullopt;
    const std::string key = key_parameter("key");
    json::array ranges;
    cluster_.view().ranges().for_each([&](const registry::RangeEntry& range) {
      if (!key.empty() && !range.contains(key)) return;
      ranges.push_back(
          json::object{{"id", to_string(range.group)}, {"start", range.start}, {"end", range.end}});
    });
    return respond_with(json::object{{"ranges", std::move(ranges)}});
  }

  std::optional<Response> serve_restores() {
    if (is("GET")) return respond(200, backup::restores_json(cluster_.view().restores()));
    Result<registry::UpdateRestore> update = backup::parse_restore_update(request.body);
    if (!update) return problem(400, "bad_request", update.status().message());
    update->now_ms = cluster_.clock.now_ms();
    return respond_to(cluster_.apply(*update), 204);
  }

  Cluster& cluster_;
  const int64_t now_ns_;
};

}  // namespace

Response handle_request(Cluster& cluster, int64_t now_ns, const client::Request& request) {
  cluster.settle_fences();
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
  // A checkpoint needs every range, and no half of a rollback.
  if (now_ns >= checkpoint_at_ns_ && cluster_.is_available({}) &&
      cluster_.fence_on({}, registry::FencePhase::kAll) == nullptr) {
    checkpoint_at_ns_ = now_ns + interval_ns_;
    if (reports_idle_) name = "idle";
    if (std::exchange(needs_checkpoint_, false)) name = "checkpoint";
  }
  absl::StrAppend(&text, "event: ", name, "\nid: ", position_, "\ndata: {\"time\":\"",
                  agent::time_text(cluster_.clock.now_ms()), "\"}\n\n");
  return text;
}

}  // namespace multiraft::backup_sim
