#include "weak_watch.h"

#include <utility>

#include "base/coverage.h"
#include "client/policy.h"
#include "client/problem.h"

namespace multiraft::sim {

WeakWatch::WeakWatch(WeakScene& scene, Endpoints endpoints, std::string target, Next opened)
    : scene_(scene),
      endpoints_(endpoints),
      target_(std::move(target)),
      caller_(scene.new_caller(endpoints)),
      call_(scene.judge.begin("the opening of " + target_, endpoints)),
      next_(std::move(opened)) {
  connect();
}

void WeakWatch::expect(std::string value) { expected_ = std::move(value); }

void WeakWatch::await_delivery(Next delivered) {
  call_ = scene_.judge.begin("a delivery to " + target_ + " from node " + served_by_, endpoints_,
                             served_by_ == std::to_string(scene_.weak_node));
  next_ = std::move(delivered);
  if (expected_.empty()) end_call();
}

void WeakWatch::connect() {
  client::Request request;
  request.target = target_;
  if (!position_.empty()) request.fields.push_back({"Last-Event-ID", position_});
  request.on_stream = [this](const client::Response& head) {
    served_by_ = head.field("Multiraft-Served-By");
  };
  events_.emplace([this](const client::ServerEvent& event) { on_event(event); });
  caller_->call(
      std::move(request), [this](std::string_view bytes) { return events_->feed(bytes); },
      [this](const Result<client::Response>& response) { on_end(response); });
}

void WeakWatch::on_event(const client::ServerEvent& event) {
  failures_ = 0;
  if (!event.id.empty()) position_ = event.id;
  if (!expected_.empty() && event.data.contains('"' + expected_ + '"')) expected_.clear();
  if (next_ && expected_.empty() && !position_.empty()) end_call();
}

void WeakWatch::on_end(const Result<client::Response>& response) {
  const bool is_refused = response && response->status != 200;
  const std::string why = is_refused ? response->endpoint + ": " + response->body
                          : response ? "the stream ends"
                                     : response.status().to_string();
  scene_.machines.say(0, target_ + ": " + why);
  if (is_refused &&
      !client::policy::is_temporary(response->status, client::problem_code(*response))) {
    return scene_.judge.fail(scene_.judge.begin(target_, endpoints_), why);
  }
  MR_COVERAGE("sim: a watch beside a weak node resumes");
  scene_.after(client::policy::pause_ns(failures_++, ""),
               if_alive(lifetime_, [this] { connect(); }));
}

void WeakWatch::end_call() {
  scene_.judge.succeed(call_);
  scene_.executor->post(std::exchange(next_, nullptr));
}

}  // namespace multiraft::sim
