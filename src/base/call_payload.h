#pragma once
// What one node sends to another as a request or as a response.

#include <utility>

#include "multiraft/bytes.h"

namespace multiraft {

struct CallPayload {
  CallPayload() = default;
  CallPayload(SharedBytes fixed, SharedBytes tagged = {})
      : body(std::move(fixed)), tags(std::move(tagged)) {}

  SharedBytes body;  ///< The fixed fields, which never change once they are released.
  SharedBytes tags;  ///< A block of tagged fields (base/tagged_fields.h). It is usually empty.
};

}  // namespace multiraft
