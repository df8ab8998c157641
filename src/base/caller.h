#pragma once
// Who has sent a request.

namespace multiraft {

/// Goes with every request through the layers below the protocols, and to the node that the
/// request is forwarded to. All callers are anonymous.
struct Caller {
  /// Another node has forwarded the request, so it is not forwarded again.
  bool forwarded = false;
};

}  // namespace multiraft
