#pragma once
// Ends a page before the first key that a transaction may be changing. Used by both engines.

#include <optional>
#include <string>
#include <string_view>

#include "kv/kv_engine.h"
#include "kv/txn/step.h"

namespace multiraft::kv {

/// The transaction that holds a lock may have committed already, in which case the key's row is out
/// of date, while the keys after it may show later writes. A page therefore ends before a locked
/// key. That key is read as a page of its own, once the reader has waited for the lock.
class PageBeforeLock {
 public:
  /// `locked` is the first such key in the direction of the request.
  PageBeforeLock(const ScanRequest& request, const std::optional<std::string>& locked)
      : request_(request) {
    if (!locked || !request.ends_at_lock) return;
    const std::string behind = key_after(*locked);
    if (request.reverse) {
      border_ = behind == request.end ? *locked : behind;
      if (*border_ == request.start) border_.reset();
    } else {
      border_ = *locked == request.start ? behind : *locked;
      if (*border_ == request.end) border_.reset();
    }
    if (border_) (request.reverse ? request_.start : request_.end) = *border_;
  }
  PageBeforeLock(const PageBeforeLock&) = delete;
  PageBeforeLock& operator=(const PageBeforeLock&) = delete;

  /// What is to be read.
  const ScanRequest& request() const { return request_; }
  ScanPage lead_on(ScanPage page) const {
    if (!page.next) page.next = border_;
    return page;
  }

 private:
  ScanRequest request_;
  std::optional<std::string> border_;
};

}  // namespace multiraft::kv
