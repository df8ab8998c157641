// The part of HttpRanges that watches ranges, while the cluster has nodes that answer no polls.

#include <map>
#include <utility>

#include "api/text.h"
#include "rest/redirect.h"
#include "rest/remote/http_ranges.h"
#include "rest/watch/event_reader.h"

namespace multiraft::rest {

class HttpRanges::Source final : public keyspace::PartSource {
 public:
  Source(const HttpRanges& owner, service::MemberAddress member, Task wake)
      : owner_(owner), member_(std::move(member)), wake_(std::move(wake)) {}

  void add(keyspace::PartRequest request) override {
    std::string target = "/v1/watch?redirect=1&confirm=true&start_base64=";
    api::append_base64(target, request.start, api::Base64::kUrl);
    if (!request.end.empty()) {
      api::append_base64(target += "&end_base64=", request.end, api::Base64::kUrl);
    }
    if (request.from) target += "&from_index=" + to_string(*request.from);
    Part& part = parts_[request.id];
    RemoteStream::Options options;
    options.url =
        redirect_location({member_}, target, owner_.router_.peers().host_of(member_.node), {});
    options.wake = [this] { wake_(); };
    options.opened = [this, &part](const Result<client::Response>& head) {
      part.lacks_history = head && head->status == 410;
      wake_();
    };
    part.stream = owner_.forwarder_.open_stream(std::move(options));
    part.has_ended = part.stream == nullptr;
  }

  void remove(keyspace::PartId id) override { parts_.erase(id); }

  /// Each part returns what its stream holds, which is little unless it is a single event.
  bool next(size_t bytes_max, keyspace::WatchUpdates& updates) override {
    for (auto each = parts_.begin(); each != parts_.end();) {
      const bool stays = report(each->first, each->second, bytes_max > 0, updates);
      each = stays ? std::next(each) : parts_.erase(each);
    }
    return true;
  }

 private:
  using Kind = keyspace::PartUpdate::Kind;
  struct Events : ReadEvents {
    std::shared_ptr<const MemoryCharge> charge;
  };
  struct Part {
    std::unique_ptr<RemoteStream> stream;
    EventReader reader;
    std::shared_ptr<Events> unreported = std::make_shared<Events>();
    bool is_open = false;
    bool lacks_history = false;
    bool has_ended = false;
  };

  void read(Part& part) const {
    std::vector<http::BodyPiece> pieces;
    part.has_ended = part.stream->next(0, false, pieces) != http::BodyStream::State::kOpen;
    for (const http::BodyPiece& piece : pieces) {
      auto& charge = part.unreported->charge;
      charge.reset();
      charge = MemoryCharge::take(owner_.router_.budget(),
                                  part.reader.waiting_bytes() + piece.bytes.size());
      if (charge && part.reader.feed(piece.bytes.view(), *part.unreported)) continue;
      part.has_ended = true;
      return;
    }
  }

  /// False if the part is over.
  bool report(keyspace::PartId id, Part& part, bool with_changes,
              keyspace::WatchUpdates& updates) const {
    if (!part.has_ended && part.unreported->events == 0) read(part);
    Events& events = *part.unreported;
    if (!part.is_open && events.events == 0) {
      const Kind verdict = part.lacks_history ? Kind::kNoHistory : Kind::kRefused;
      if (part.has_ended) updates.parts.push_back({id, verdict, {}, {}});
      return !part.has_ended;
    }
    if (!std::exchange(part.is_open, true)) {
      const kv::Revision first = events.changes.empty()
                                     ? events.through
                                     : kv::Revision(events.changes.front().revision.value - 1);
      updates.parts.push_back({id, Kind::kOpened, first, {}});
    }
    if (!with_changes || (events.events == 0 && !part.has_ended)) return true;
    // Never kCaughtUp: the events do not say whether they come from the range's own history.
    updates.parts.push_back({id, part.has_ended ? Kind::kEnded : Kind::kChanges, events.through,
                             std::move(events.changes)});
    updates.owners.push_back(std::exchange(part.unreported, std::make_shared<Events>()));
    return !part.has_ended;
  }

  const HttpRanges& owner_;
  const service::MemberAddress member_;
  Task wake_;
  std::map<keyspace::PartId, Part> parts_;
};

std::unique_ptr<keyspace::PartSource> HttpRanges::watch(const service::MemberAddress& member,
                                                        Task wake) {
  return std::make_unique<Source>(*this, member, std::move(wake));
}

}  // namespace multiraft::rest
