#pragma once
// A watch over HTTP that resumes from its position whenever its stream ends, as those of the client
// libraries do. Its opening, and the delivery of a write, each count as a call.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/lifetime.h"
#include "client/event_stream.h"
#include "weak_scene.h"

namespace multiraft::sim {

/// Used on the scene's executor. Its callbacks run in tasks of their own, and may destroy it.
class WeakWatch {
 public:
  using Next = std::function<void()>;

  /// `opened` is called when the watch has its first position.
  WeakWatch(WeakScene& scene, Endpoints endpoints, std::string target, Next opened);

  /// Call it before the write of this value is sent.
  void expect(std::string value);
  /// Call it when that write has been acknowledged.
  void await_delivery(Next delivered);

 private:
  void connect();
  void on_event(const client::ServerEvent& event);
  void on_end(const Result<client::Response>& response);
  void end_call();

  WeakScene& scene_;
  const Endpoints endpoints_;
  const std::string target_;
  const std::unique_ptr<client::Caller> caller_;
  std::optional<client::EventStream> events_;
  std::string served_by_;
  std::string position_;
  uint32_t failures_ = 0;  ///< Since the last event.
  std::string expected_;   ///< Empty once it has been delivered.
  WeakJudge::CallId call_ = 0;
  Next next_;  ///< Null unless `call_` is open.
  Lifetime lifetime_;
};

}  // namespace multiraft::sim
