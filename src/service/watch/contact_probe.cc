#include "service/watch/contact_probe.h"

#include <utility>

#include "base/lifetime.h"

namespace multiraft::service {
namespace {

/// How often a replica is looked at while it is out of contact.
constexpr int64_t kDoubtfulLookNs = 500 * env::kMillisecond;

}  // namespace

bool is_in_contact(const host::NodeHost& host, const host::ReadPermit& permit) {
  return permit.status && permit.leader && !permit.is_stuck && !permit.is_weak &&
         !host.disk_stalled_ns() && !host.engine_stalled_ns();
}

Error out_of_contact(GroupId group) {
  return {StatusCode::kUnavailable,
          "this node gets no changes of group " + to_string(group) +
              " now: it knows no leader, its disk hangs, or its replica waits for a snapshot. "
              "Watch on another node, or try again"};
}

ContactProbe::ContactProbe(host::NodeHost& host, GroupId group, env::Executor& executor,
                           env::Clock& clock, Task wake)
    : host_(host),
      group_(group),
      executor_(executor),
      clock_(clock),
      wake_(std::move(wake)),
      next_look_(clock.now() + kPatienceNs) {}

bool ContactProbe::is_in_contact() {
  if (!is_looking_ && clock_.now() >= next_look_) look();
  return !is_lost_;
}

void ContactProbe::look() {
  is_looking_ = true;
  host_.read(group_, host::ReadMode::kLocal,
             [self = weak_from_this(), &host = host_,
              &executor = executor_](const host::ReadPermit& permit) {
               executor.post([self, in_contact = service::is_in_contact(host, permit)] {
                 if (const auto probe = self.lock()) probe->seen(in_contact);
               });
             });
}

void ContactProbe::seen(bool in_contact) {
  const env::MonotonicTime now = clock_.now();
  if (in_contact) {
    missed_since_.reset();
    next_look_ = now + kPatienceNs;
    is_looking_ = false;
    return;
  }
  if (!missed_since_) missed_since_ = now;
  is_lost_ = now - *missed_since_ >= kPatienceNs;
  if (is_lost_) return wake_();
  executor_.run_at(now + kDoubtfulLookNs, if_alive(weak_from_this(), [this] { look(); }));
}

}  // namespace multiraft::service
