#pragma once
// A replica that is cut off from its group, or whose disk hangs, gets no changes. Its watches would
// look like those of keys that nobody writes, so they are refused and ended.

#include <memory>
#include <optional>

#include "base/task.h"
#include "env/clock.h"
#include "env/executor.h"
#include "host/node_host.h"
#include "service/service.h"

namespace multiraft::service {

/// True if the replica that gave the permit knows a leader, and can store what that one sends.
bool is_in_contact(const host::NodeHost& host, const host::ReadPermit& permit);
/// kUnavailable: another member may be in contact.
Error out_of_contact(GroupId group);

/// Looks after the replica of one watch. It costs no message and wakes no group. Used on the thread
/// of `executor`, and owned by the watch alone.
class ContactProbe : public std::enable_shared_from_this<ContactProbe> {
 public:
  /// Longer than an election takes.
  static constexpr int64_t kPatienceNs = 4 * env::kSecond;

  /// `wake` is that of the watch. It is also called when the contact is lost.
  ContactProbe(host::NodeHost& host, GroupId group, env::Executor& executor, env::Clock& clock,
               Task wake);

  /// False, for good, once the replica has been out of contact for kPatienceNs. Calls also make it
  /// look again, so they must come regularly.
  bool is_in_contact();
  void wake() { wake_(); }

 private:
  void look();
  void seen(bool in_contact);

  host::NodeHost& host_;
  const GroupId group_;
  env::Executor& executor_;
  env::Clock& clock_;
  Task wake_;
  env::MonotonicTime next_look_;
  std::optional<env::MonotonicTime> missed_since_;
  bool is_looking_ = false;
  bool is_lost_ = false;
};

}  // namespace multiraft::service
