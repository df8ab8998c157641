#include "weak_application.h"

#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <utility>

#include "base/coverage.h"
#include "client/problem.h"
#include "random_time.h"

namespace multiraft::sim {
namespace {

std::string text_at(const boost::json::value& object, const char* name) {
  const boost::json::value* const text = object.as_object().if_contains(name);
  return text ? std::string(text->as_string()) : "";
}

bool is_served(const client::Request& request, const client::Response& response) {
  return response.status / 100 == 2 ||
         (response.status == 404 && request.method == "GET" && request.target.contains("/kv/"));
}

}  // namespace

WeakApplication::WeakApplication(WeakScene& scene, uint64_t number)
    : scene_(scene), name_(std::to_string(number)) {
  pause();
}

void WeakApplication::restart() {
  constexpr Endpoints kChoices[] = {Endpoints::kAll, Endpoints::kHealthy, Endpoints::kWeakOnly};
  Prng& random = scene_.random;
  endpoints_ = kChoices[random.below(scene_.is_weak_node_reachable ? 3 : 2)];
  weak_node_ = scene_.weak_node;
  // A redirect would lead the other clients to nodes that they must not know.
  follows_redirects_ = endpoints_ == Endpoints::kAll;
  steps_left_ = random.chance(0.5) ? 1 : random.between(2, 40);
  caller_ = scene_.new_caller(endpoints_);
  keyspace_.watch.reset();
  group_.watch.reset();
}

void WeakApplication::pause() {
  scene_.after(draw_ns(scene_.random, 0, 400 * env::kMillisecond), [this] { act(); });
}

void WeakApplication::act() {
  if (scene_.has_ended) return;
  const bool is_alone = endpoints_ == Endpoints::kWeakOnly && !scene_.is_weak_node_reachable;
  if (steps_left_ == 0 || weak_node_ != scene_.weak_node || is_alone) restart();
  --steps_left_;
  const Next next = [this] { pause(); };
  Space& space = scene_.random.chance(0.7) ? keyspace_ : group_;
  const uint64_t draw = scene_.random.below(40);
  if (draw < 10) return put(space, any_key(), new_value(), next);
  if (draw < 12) return remove(space, next);
  if (draw < 20) return get(space, next);
  if (draw < 24) return scan(space, "limit=100", {}, next);
  if (draw < 31) return transact(space, next);
  if (draw < 39) return write_and_follow(space, next);
  read_at_snapshot(next);
}

// -- Steps.

void WeakApplication::put(Space& space, const std::string& key, const std::string& value,
                          Next next) {
  client::Request put = request("PUT", space, "/kv/" + key);
  put.body = space.rows[key] = value;
  call(put, [next = std::move(next)](const client::Response&) { next(); });
}

void WeakApplication::remove(Space& space, Next next) {
  const std::string key = any_key();
  space.rows.erase(key);
  call(request("DELETE", space, "/kv/" + key),
       [next = std::move(next)](const client::Response&) { next(); });
}

void WeakApplication::get(Space& space, Next next) {
  const std::string key = any_key();
  call(request("GET", space, "/kv/" + key),
       [this, &space, key, next = std::move(next)](const client::Response& response) {
         const auto row = space.rows.find(key);
         expect(row == space.rows.end() ? response.status == 404 : response.body == row->second,
                "a get of " + space.path + "/kv/" + key + " returns " + response.body);
         next();
       });
}

void WeakApplication::scan(const Space& space, const std::string& query, Rows found, Next next) {
  call(request("GET", space, "/kv?" + query),
       [this, &space, query, found = std::move(found),
        next = std::move(next)](const client::Response& response) mutable {
         const boost::json::value page = boost::json::parse(response.body);
         for (const boost::json::value& item : page.at("items").as_array()) {
           const std::string key = text_at(item, "key");
           if (key.substr(1) == name_) found[key] = text_at(item, "value");
         }
         if (const std::string token = text_at(page, "next_page_token"); !token.empty()) {
           const std::string first_query = query.substr(0, query.find("&page_token="));
           return scan(space, first_query + "&page_token=" + client::percent_encode(token),
                       std::move(found), next);
         }
         expect(found == space.rows, "a scan of " + space.path + " returns other rows");
         next();
       });
}

/// In the keyspace, it has a key in each range.
void WeakApplication::transact(Space& space, Next next) {
  const std::string compared = any_key();
  const auto row = space.rows.find(compared);
  client::Request txn = request("POST", space, "/txn");
  txn.content_type = "application/json";
  txn.body = R"({"compare":[{"key":")" + compared + R"(",)" +
             (row == space.rows.end() ? R"("exists":false)" : R"("value":")" + row->second + '"') +
             R"(}],"then":[)";
  for (const char* prefix : kWeakPrefixes) {
    const std::string key = prefix + name_;
    space.rows[key] = new_value();
    txn.body += R"({"put":{"key":")" + key + R"(","value":")" + space.rows[key] + R"("}},)";
  }
  txn.body.back() = ']';
  txn.body += '}';
  call(txn, [this, compared, next = std::move(next)](const client::Response& response) {
    expect(boost::json::parse(response.body).at("succeeded").as_bool(),
           "a transaction finds another value of " + compared);
    next();
  });
}

/// The watch stays open until the restart, so that a node can become weak while it has the stream.
void WeakApplication::write_and_follow(Space& space, Next next) {
  if (!space.watch) {
    space.watched_key = scene_.random.chance(0.5) ? any_key() : "";
    const std::string keys = space.watched_key.empty() ? "" : "?key=" + space.watched_key;
    space.watch = std::make_unique<WeakWatch>(
        scene_, endpoints_, request("GET", space, "/watch" + keys).target,
        [this, &space, next] { write_and_follow(space, next); });
    return;
  }
  const std::string value = new_value();
  space.watch->expect(value);
  put(space, space.watched_key.empty() ? any_key() : space.watched_key, value,
      [&space, next = std::move(next)] { space.watch->await_delivery(next); });
}

void WeakApplication::read_at_snapshot(Next next) {
  client::Request take = request("POST", keyspace_, "/snapshots");
  take.content_type = "application/json";
  take.body = R"({"ttl":30})";
  call(take, [this, next = std::move(next)](const client::Response& response) {
    MR_COVERAGE("sim: a snapshot is taken beside a weak node");
    const std::string id = client::percent_encode(text_at(boost::json::parse(response.body), "id"));
    scan(keyspace_, "snapshot=" + id, {}, [this, id, next] {
      call(request("DELETE", keyspace_, "/snapshots/" + id),
           [next](const client::Response&) { next(); });
    });
  });
}

// -- Calls.

void WeakApplication::call(const client::Request& request, Take take) {
  const std::string what = request.method + " " + request.target.substr(0, 40);
  auto done = [this, id = scene_.judge.begin(what, endpoints_), request,
               take = std::move(take)](Result<client::Response> response) {
    if (response && is_served(request, *response)) {
      scene_.judge.succeed(id);
      return scene_.executor->post([take, served = std::move(*response)] { take(served); });
    }
    scene_.judge.fail(
        id, response ? response->endpoint + ": " + response->body : response.status().to_string());
  };
  caller_->call(request, nullptr, std::move(done));
}

client::Request WeakApplication::request(const char* method, const Space& space,
                                         const std::string& rest) const {
  client::Request request;
  request.method = method;
  request.target = space.path + rest;
  request.adds_idempotency_key = true;
  if (&space == &group_ && !follows_redirects_) {
    request.target += rest.contains('?') ? "&forward=1" : "?forward=1";
  }
  return request;
}

std::string WeakApplication::any_key() {
  return kWeakPrefixes[scene_.random.below(kWeakPrefixes.size())] + name_;
}

std::string WeakApplication::new_value() { return name_ + "-" + std::to_string(++values_); }

void WeakApplication::expect(bool holds, const std::string& what) {
  if (!holds) scene_.machines.violate("WRONG: in application " + name_ + ", " + what);
}

}  // namespace multiraft::sim
