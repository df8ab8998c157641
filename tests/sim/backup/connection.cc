#include "connection.h"

#include <algorithm>
#include <utility>

#include "cluster_api.h"

namespace multiraft::backup_sim {
namespace {

constexpr int64_t kLatencyNsMax = 20 * env::kMillisecond;

class Connection final : public client::Client {
 public:
  Connection(Process& process, Cluster& cluster, int64_t timeout_ns)
      : process_(process),
        cluster_(cluster),
        timeout_ns_(timeout_ns),
        random_(process.random_u64()) {}

  Result<client::Response> call(client::Request request, client::BodySink sink) override {
    MR_RETURN_IF_ERROR(travel(StatusCode::kUnavailable));
    client::Response response = handle_request(cluster_, now_ns(), request);
    // The real client retries for this long.
    if (response.status == 503 && request.retry) MR_RETURN_IF_ERROR(process_.sleep(timeout_ns_));
    const bool is_read = request.method == "GET";
    MR_RETURN_IF_ERROR(travel(is_read ? StatusCode::kUnavailable : StatusCode::kUnknownOutcome));
    if (!sink || response.status != 200) return response;
    if (!FeedStream::is_requested_by(request)) {
      sink(std::exchange(response.body, {}));
      return response;
    }
    for (FeedStream stream(cluster_, request); stream.is_open();) {
      const std::string events = stream.next(now_ns());
      MR_RETURN_IF_ERROR(travel(StatusCode::kUnavailable));
      if (!sink(events)) break;
      MR_RETURN_IF_ERROR(process_.sleep(stream.pause_ns()));
    }
    return response;
  }

 private:
  int64_t now_ns() const { return process_.scheduler().now_ns(); }

  /// The way of a request or of a response. Returns `failure` if that is lost.
  Status travel(StatusCode failure) {
    const bool is_lost =
        !process_.machine().reaches_cluster || random_.chance(cluster_.failure_chance);
    MR_RETURN_IF_ERROR(
        process_.sleep(random_ns(random_, 1, is_lost ? timeout_ns_ : kLatencyNsMax)));
    return is_lost ? Status(failure, "the cluster does not respond") : Status::ok();
  }

  Process& process_;
  Cluster& cluster_;
  const int64_t timeout_ns_;
  Prng random_;
};

}  // namespace

std::unique_ptr<backup::Clients> connect(Process& process, Cluster& cluster) {
  // The clients own this task through their copy of the lambda.
  const auto stop = std::make_shared<Task>();
  auto clients = std::make_unique<backup::Clients>(
      process, client::Access{{env::Address{"node", 9001}}}, client::Options(),
      [&process, &cluster, stop](env::Environment&, const client::Access&,
                                 const client::Options& limits) {
        return std::make_unique<Connection>(process, cluster,
                                            limits.timeout_ms * env::kMillisecond);
      });
  *stop = [&all = *clients] { all.stop(); };
  process.on_kill(stop);
  if (!process.check_alive()) clients->stop();
  return clients;
}

}  // namespace multiraft::backup_sim
