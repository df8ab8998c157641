// The service Watch: one stream with any number of watchers.

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "etcd/api/validation.h"
#include "etcd/store/methods.h"

namespace multiraft::etcd {
namespace {

using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchResponse;

/// The id in answers that concern no single watcher.
constexpr int64_t kNoWatcher = -1;
/// Below 2 MiB, with space for the other fields.
constexpr size_t kFragmentBytesMax = (size_t{2} << 20) - 1024;
constexpr size_t kStreamBytes = 1024;

WatchTerms terms_of(const WatchCreateRequest& request) {
  WatchTerms terms;
  // No key is smaller than one zero byte.
  const std::string_view key = request.key().empty() ? std::string_view("\0", 1) : request.key();
  terms.filter = WatchFilter::of(key, request.range_end());
  for (const int filter : request.filters()) {
    if (filter == WatchCreateRequest::NOPUT) terms.filter.puts = false;
    if (filter == WatchCreateRequest::NODELETE) terms.filter.deletions = false;
  }
  terms.id = request.watch_id();
  terms.start_revision = request.start_revision();
  terms.previous = request.prev_kv();
  terms.fragments = request.fragment();
  terms.notifications = request.progress_notify();
  return terms;
}

class WatchStream final : public Handler, private WatchSink {
 public:
  using Handler::Handler;

  void on_message(std::string_view message) override {
    etcdserverpb::WatchRequest request;
    if (has_ended() || !parse(message, request)) return;
    if (request.has_create_request()) {
      // The terms of a single key contain it twice, as the start and in the end of their range.
      if (creation_memory_.resize(kStreamBytes + 2 * message.size())) {
        return begin(terms_of(request.create_request()));
      }
      store().context().counters.calls_refused.add();
      return refuse_for_overload();
    }
    if (request.has_cancel_request()) return cancel(request.cancel_request().watch_id());
    if (!request.has_progress_request()) return;
    // A progress response promises that every watcher of the stream has received all events up to
    // its revision, so it is deferred while any of them is behind.
    owes_progress_ = true;
    if (!is_behind()) on_caught_up();
  }
  void on_half_close() override {}
  void on_window() override {
    if (!has_ended()) store().watchers().resume(*this);
  }

 private:
  void release() override {
    for (const auto& [id, watcher] : std::exchange(watchers_, {})) {
      store().watchers().remove(watcher);
    }
  }

  WatchResponse response_for(int64_t id) {
    WatchResponse response;
    store().signature().sign(*response.mutable_header());
    response.mutable_header()->set_revision(store().watchers().revision());
    response.set_watch_id(id);
    return response;
  }
  void send(const WatchResponse& response) { call().send(response.SerializeAsString()); }

  /// A watch without a start revision should not report writes that were already acknowledged. A
  /// follower may not have applied them yet, so it first waits for a linearizable read. If that
  /// fails, the watch starts at the local revision, as it does in etcd. The stream is not read
  /// meanwhile, so that its requests are handled in order.
  void begin(WatchTerms terms) {
    if (terms.start_revision != 0 || store().status().leads || !store().leader()) {
      return create(std::move(terms));
    }
    call().set_reading(false);
    store().context().host.read(
        store().group(), host::ReadMode::kLinearizable,
        [self = shared<WatchStream>(), terms = std::move(terms)](const host::ReadPermit&) mutable {
          if (self->has_ended()) return;
          self->call().set_reading(true);
          self->create(std::move(terms));
        });
  }

  void on_unparked() override {
    if (parked_) create(*std::exchange(parked_, std::nullopt));
  }

  void create(WatchTerms terms) {
    // While the store loads a snapshot, the watchers' revision is still that of the former state.
    if (!store().is_ready()) {
      parked_ = std::move(terms);
      return store().park(*this);
    }
    creation_memory_.shrink_to(0);
    if (!terms.filter.span().ends_after(terms.filter.start)) {
      return refuse("mvcc: watcher range is empty");
    }
    if (terms.id == 0) {
      while (watchers_.contains(next_id_)) ++next_id_;
      terms.id = next_id_++;
    } else if (watchers_.contains(terms.id)) {
      return refuse("mvcc: duplicate watch ID provided on the WatchStream");
    }
    WatcherPtr watcher = store().watchers().add(*this, std::move(terms));
    if (!watcher) return refuse_for_overload();
    // add() delivers nothing before it returns, so this response precedes the watcher's first
    // event.
    MR_ASSERT(!watchers_.contains(watcher->terms.id));
    WatchResponse response = response_for(watcher->terms.id);
    response.set_created(true);
    send(response);
    start_revision_max_ = std::max(start_revision_max_, watcher->terms.start_revision);
    watchers_.emplace(response.watch_id(), std::move(watcher));
  }

  void refuse_for_overload() {
    store().count(Refusal::kOverload);
    refuse("etcdserver: too many watchers: cancel some, or use another node");
  }

  void refuse(const char* reason) {
    WatchResponse response = response_for(kNoWatcher);
    response.set_created(true);
    response.set_canceled(true);
    response.set_cancel_reason(reason);
    send(response);
  }

  void cancel(int64_t id, int64_t compact_revision = 0) {
    const auto entry = watchers_.extract(id);
    if (!entry) return;
    store().watchers().remove(entry.mapped());
    WatchResponse response = response_for(id);
    response.set_canceled(true);
    response.set_compact_revision(compact_revision);
    send(response);
    if (!is_behind()) on_caught_up();
  }

  /// After a reconnect, a client resumes all of its watchers after the revision of the last
  /// progress response. A watcher that starts at a later revision would then get events it did not
  /// ask for.
  bool has_future_watcher() {
    const int64_t revision = store().watchers().revision();
    if (start_revision_max_ <= revision) return false;
    start_revision_max_ = 0;
    for (const auto& [id, watcher] : watchers_) {
      start_revision_max_ = std::max(start_revision_max_, watcher->terms.start_revision);
    }
    return start_revision_max_ > revision;
  }

  // -- WatchSink.

  bool has_window() const override { return call().has_window(); }
  bool has_memory_for(size_t bytes) const override { return call().has_memory_for(bytes); }

  /// All fragments of a response are sent together, even if the window closes, because clients join
  /// consecutive fragments without looking at their watch id.
  void on_events(Watcher& watcher, EventPage& page, std::span<const uint32_t> events) override {
    const WatchTerms& terms = watcher.terms;
    store().context().counters.events_sent.add(events.size());
    WatchResponse response = response_for(terms.id);
    while (!events.empty() && !has_ended()) {
      size_t count = 0;
      size_t bytes = 0;
      for (; count < events.size(); ++count) {
        const size_t more = page.field(events[count], terms.previous).size();
        if (terms.fragments && count > 0 && bytes + more > kFragmentBytesMax) break;
        bytes += more;
      }
      response.set_fragment(count < events.size());
      std::string message;
      message.reserve(response.ByteSizeLong() + bytes);
      response.AppendToString(&message);
      for (const uint32_t event : events.first(count)) message += page.field(event, terms.previous);
      call().send(std::move(message));
      events = events.subspan(count);
    }
  }

  void on_compacted(Watcher& watcher, int64_t revision) override {
    cancel(watcher.terms.id, revision);
  }
  void on_failure(Error error) override { fail(error); }
  void on_quiet(Watcher& watcher) override { send(response_for(watcher.terms.id)); }
  void on_caught_up() override {
    MR_ASSERT(!is_behind());
    if (std::exchange(owes_progress_, false) && !has_future_watcher()) {
      send(response_for(kNoWatcher));
    }
  }

  std::map<int64_t, WatcherPtr> watchers_;
  std::optional<WatchTerms> parked_;  ///< A watcher to create when the store is ready.
  /// For a watcher that waits to be created. Its read keeps the stream even if the client has gone.
  MemoryCharge creation_memory_{store().memory()};
  int64_t next_id_ = 0;
  int64_t start_revision_max_ = 0;  ///< Of those that exist, or higher.
  bool owes_progress_ = false;
};

}  // namespace

std::shared_ptr<Handler> start_watch(std::shared_ptr<Store> store,
                                     std::shared_ptr<grpc::Call> call) {
  return std::make_shared<WatchStream>(std::move(store), std::move(call));
}

}  // namespace multiraft::etcd
