#include "security/refusal_log.h"

namespace multiraft::security {
namespace {

constexpr int64_t kRepeatAfterNs = 10 * env::kSecond;
/// Within that time.
constexpr size_t kLinesMax = 32;

}  // namespace

void RefusalLog::report(std::string_view port, const std::string& peer, const std::string& reason) {
  count_.fetch_add(1, std::memory_order_relaxed);
  {
    MutexLock lock(mutex_);
    const env::MonotonicTime now = env_.clock().now();
    std::erase_if(logged_at_,
                  [now](const auto& line) { return now - line.second >= kRepeatAfterNs; });
    if (logged_at_.size() >= kLinesMax) return;
    if (!logged_at_.try_emplace(host_part(peer) + reason, now).second) return;
  }
  env_.event_log().warn(text_, {{"port", std::string(port)}, {"peer", peer}, {"reason", reason}});
}

}  // namespace multiraft::security
