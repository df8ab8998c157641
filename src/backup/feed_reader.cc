#include "backup/feed_reader.h"

#include <boost/json/serialize.hpp>
#include <utility>
#include <vector>

#include "backup/json_fields.h"
#include "backup/retrying_client.h"
#include "base/backoff.h"

namespace multiraft::backup {
namespace {

/// Gets a JSON object that has the field `required`.
MaybeFailure get_object(client::Client& client, std::string target, std::string_view required,
                        json::value& document) {
  Result<client::Response> response = client.call({"GET", std::move(target), {}, {}, {}});
  if (!response || response->status != 200) return response;
  document = parse_document(response->body);
  if (field_of(document, required) != nullptr) return std::nullopt;
  return Status(StatusCode::kInternal, "the response from " + response->endpoint + " lacks \"" +
                                           std::string(required) +
                                           "\"; check the endpoint and any proxy before it");
}

MaybeFailure post_to_feed(client::Client& client, std::string target, const json::value& body) {
  client::Request request{"POST", std::move(target), {}, {}, {}};
  if (!body.is_null()) {
    request.body = json::serialize(body);
    request.content_type = "application/json";
  }
  Result<client::Response> response = client.call(std::move(request));
  return response && response->status == 204 ? MaybeFailure() : std::move(response);
}

}  // namespace

FeedReader::FeedReader(client::Client& client, client::Client& ack_client,
                       SnapshotHolder& snapshots, env::Environment& env, FeedOptions options,
                       FeedConsumer& consumer)
    : client_(client),
      ack_client_(ack_client),
      snapshots_(snapshots),
      env_(env),
      options_(std::move(options)),
      path_("/v1/feeds/" + client::percent_encode(options_.name)),
      consumer_(consumer) {}

template <class Step>
MaybeFailure FeedReader::patiently(Step step) {
  Backoff pauses(200 * env::kMillisecond, 5 * env::kSecond);
  for (bool is_first = true;; is_first = false) {
    MaybeFailure failure = step();
    if (!failure || !is_temporary(*failure)) return failure;
    if (is_first) consumer_.note_outage(*failure);
    wait_for(env_, pauses.next_ns());
  }
}

Failure FeedReader::run(std::string position) {
  unacknowledged_.clear();
  refused_ack_.reset();
  json::value feed;
  if (MaybeFailure failure = get_object(client_, path_, "state", feed)) return *failure;
  const KeySpan span{bytes_of(feed, "start"), bytes_of(feed, "end")};
  MaybeFailure failure;
  if (position.empty()) {
    failure = deliver_snapshot(span, position);
    snapshots_.release();
  } else if (Status resumed = consumer_.resume(position); !resumed) {
    failure = std::move(resumed);
  }
  if (!failure) {
    failure = read_changes(
        client_, env_,
        {span, position, options_.checkpoint_ns, true, options_.name.starts_with("backup-")},
        *this);
  }
  return refused_ack_ ? *refused_ack_ : *failure;
}

/// The feed keeps only the changes after its restart, so the snapshot must come second.
MaybeFailure FeedReader::deliver_snapshot(const KeySpan& span, std::string& position) {
  Snapshot snapshot;
  MaybeFailure failure = patiently([&] { return post_to_feed(client_, path_ + "/restart", {}); });
  if (!failure) failure = patiently([&] { return snapshots_.take(span, snapshot); });
  if (failure) return failure;
  if (Status reset = consumer_.reset(); !reset) return reset;
  if (MaybeFailure undelivered = deliver_keys(snapshot)) return undelivered;
  if (Status stored = checkpoint({snapshot.position, snapshot.time}); !stored) return stored;
  position = snapshot.position;
  return std::nullopt;
}

MaybeFailure FeedReader::deliver_keys(const Snapshot& snapshot) {
  std::string token;
  do {
    const std::string target =
        "/v1/kv?limit=1000&" + snapshot.parameter() +
        (token.empty() ? "" : "&page_token=" + client::percent_encode(token));
    json::value page;
    MaybeFailure failure = patiently([&] { return get_object(client_, target, "items", page); });
    if (failure) return failure;
    std::vector<KeyChange> puts;
    for (const json::value& item : items_of(page, "items")) {
      puts.push_back(KeyChange::from(item, /*is_delete=*/false));
    }
    if (Status taken = consumer_.take(puts); !taken) return taken;
    token = text_of(page, "next_page_token");
  } while (!token.empty());
  return std::nullopt;
}

/// No checkpoint comes while nothing changes, so an acknowledgement that has failed is retried
/// then. Otherwise the feed would hold its rows, and show a growing lag, until the next write.
Status FeedReader::take(std::span<const KeyChange> changes) {
  MR_RETURN_IF_ERROR(consumer_.take(changes));
  return changes.empty() ? acknowledge() : Status::ok();
}

Status FeedReader::checkpoint(const Checkpoint& checkpoint) {
  MR_RETURN_IF_ERROR(consumer_.checkpoint(checkpoint));
  if (options_.acknowledges) unacknowledged_ = checkpoint.position;
  return acknowledge();
}

Status FeedReader::acknowledge() {
  if (unacknowledged_.empty()) return Status::ok();
  MaybeFailure failure =
      post_to_feed(ack_client_, path_ + "/ack", json::object{{"position", unacknowledged_}});
  if (!failure) unacknowledged_.clear();
  if (!failure || is_temporary(*failure)) return Status::ok();
  refused_ack_ = std::move(failure);
  return status_of(*refused_ack_);
}

}  // namespace multiraft::backup
