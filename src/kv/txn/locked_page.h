#pragma once
// Ends a page before the first key that a transaction may be changing. Used by both engines.

#include <optional>
#include <string>
#include <string_view>

#include "kv/kv_engine.h"
#include "kv/txn/txn_table.h"

namespace multiraft::kv {

/// The transaction that holds a lock may have committed already, in which case the key's row is out
/// of date, while the keys after it may show later writes. A page therefore ends before a locked
/// key. That key is read as a page of its own, once the reader has waited for the lock.
class PageBeforeLock {
 public:
  /// `locked` is the first such key in the direction of the request.
  PageBeforeLock(const ScanRequest& request, const std::optional<ChangingKey>& locked)
      : request_(request) {
    if (!locked || !request.ends_at_lock) return;
    const std::string& key = locked->key;
    const std::string behind = key_after(key);
    const bool is_first = request.reverse ? behind == request.end : key == request.start;
    meets_adds_ = is_first && locked->has_adds && request.heeds_adds;
    border_ = is_first == request.reverse ? key : behind;
    if (*border_ == (request.reverse ? request.start : request.end)) border_.reset();
    if (border_) (request.reverse ? request_.start : request_.end) = *border_;
  }
  PageBeforeLock(const PageBeforeLock&) = delete;
  PageBeforeLock& operator=(const PageBeforeLock&) = delete;

  /// See ScanRequest::heeds_adds.
  Status check_adds() const { return meets_adds_ ? locked_adds_status() : Status::ok(); }
  /// What is to be read.
  const ScanRequest& request() const { return request_; }
  ScanPage lead_on(ScanPage page) const {
    page.is_cut = !page.next && border_;
    if (page.is_cut) page.next = border_;
    return page;
  }

 private:
  ScanRequest request_;
  std::optional<std::string> border_;
  bool meets_adds_ = false;
};

}  // namespace multiraft::kv
