#pragma once
// Tells the read pool when one of its threads waits for the disk and therefore needs no CPU.

#include <utility>

namespace multiraft::admission {

/// An engine creates one around each access to a file. It has no effect on a thread without an
/// observer. Waits must not be nested.
class DiskWait {
 public:
  /// While an observer exists, it is notified of the waits of the thread that has created it. The
  /// engine may hold locks at that time, so the observer must not block indefinitely.
  class Observer {
   public:
    Observer() : outer_(std::exchange(observer_, this)) {}
    virtual ~Observer() { observer_ = outer_; }
    Observer(const Observer&) = delete;
    Observer& operator=(const Observer&) = delete;

    virtual void on_wait_begin() = 0;
    virtual void on_wait_end(bool blocks_others) = 0;

   private:
    Observer* const outer_;
  };

  /// `blocks_others`: other reads may be waiting for this one, so it must not pause afterwards.
  explicit DiskWait(bool blocks_others = false) : blocks_others_(blocks_others) {
    if (observer_ != nullptr) observer_->on_wait_begin();
  }
  ~DiskWait() {
    if (observer_ != nullptr) observer_->on_wait_end(blocks_others_);
  }
  DiskWait(const DiskWait&) = delete;
  DiskWait& operator=(const DiskWait&) = delete;

 private:
  static inline thread_local Observer* observer_ = nullptr;
  const bool blocks_others_;
};

}  // namespace multiraft::admission
