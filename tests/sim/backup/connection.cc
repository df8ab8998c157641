#include "connection.h"

#include <algorithm>
#include <utility>

#include "base/backoff.h"
#include "cluster_api.h"

namespace multiraft::backup_sim {
namespace {

constexpr int64_t kLatencyNsMax = 20 * env::kMillisecond;

class Connection final : public client::Client {
 public:
  Connection(Process& process, const Site& site, int64_t timeout_ns)
      : process_(process), site_(site), timeout_ns_(timeout_ns), random_(process.random_u64()) {}

  Result<client::Response> call(client::Request request, client::BodySink sink) override {
    MR_RETURN_IF_ERROR(travel(StatusCode::kUnavailable));
    const int64_t deadline_ns = now_ns() + (request.retry ? timeout_ns_ : 0);
    Result<client::Response> served = serve(request);
    // As the real client does, it retries a 503 until its time limit.
    for (Backoff pauses(100 * env::kMillisecond, 2 * kSecond);
         served && served->status == 503 && now_ns() < deadline_ns; served = serve(request)) {
      MR_RETURN_IF_ERROR(process_.sleep(pauses.next_ns()));
    }
    if (!served) return served;
    client::Response response = std::move(*served);
    Cluster& cluster = *site_.cluster;
    const bool is_read = request.method == "GET";
    MR_RETURN_IF_ERROR(travel(is_read ? StatusCode::kUnavailable : StatusCode::kUnknownOutcome));
    if (!sink || response.status != 200) return response;
    if (!FeedStream::is_requested_by(request)) {
      sink(std::exchange(response.body, {}));
      return response;
    }
    for (FeedStream stream(cluster, request); stream.is_open();) {
      if (&cluster != site_.cluster)
        return Status(StatusCode::kUnavailable, "the node has stopped");
      const std::string events = stream.next(now_ns());
      MR_RETURN_IF_ERROR(travel(StatusCode::kUnavailable));
      if (!sink(events)) break;
      MR_RETURN_IF_ERROR(process_.sleep(stream.pause_ns()));
    }
    return response;
  }

 private:
  int64_t now_ns() const { return process_.scheduler().now_ns(); }

  Result<client::Response> serve(const client::Request& request) {
    if (process_.around_request) process_.around_request(request, nullptr);
    // A process that is suspended now delivers this request late.
    MR_RETURN_IF_ERROR(process_.around_request ? process_.sleep(0) : process_.check_alive());
    client::Response response = handle_request(*site_.cluster, now_ns(), request);
    if (process_.around_request) process_.around_request(request, &response);
    return response;
  }

  /// The way of a request or of a response. Returns `failure` if that is lost.
  Status travel(StatusCode failure) {
    const bool is_lost =
        !process_.machine().reaches_cluster || random_.chance(site_.cluster->failure_chance);
    MR_RETURN_IF_ERROR(
        process_.sleep(random_ns(random_, 1, is_lost ? timeout_ns_ : kLatencyNsMax)));
    return is_lost ? Status(failure, "the cluster does not respond") : Status::ok();
  }

  Process& process_;
  const Site& site_;
  const int64_t timeout_ns_;
  Prng random_;
};

}  // namespace

std::unique_ptr<client::Client> connect(Process& process, const Site& site, int64_t timeout_ns) {
  return std::make_unique<Connection>(process, site, timeout_ns);
}

}  // namespace multiraft::backup_sim
