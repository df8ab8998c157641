#pragma once
// What an operator says about the place and the equipment of a node: "zone=a,rack=7,disk=ssd".

#include <string>
#include <string_view>
#include <vector>

#include "multiraft/status.h"

namespace multiraft::placement {

/// The label that names a node's zone. Voters are spread by it whatever a rule says.
inline constexpr std::string_view kZoneLabel = "zone";

struct Label {
  std::string name;
  std::string value;
  friend auto operator<=>(const Label&, const Label&) = default;
};

class Labels {
 public:
  Labels() = default;
  /// Parses NAME=VALUE, separated by commas. Each name may appear only once. May be empty.
  static Result<Labels> parse(std::string_view text);

  /// Returns an empty text if the node has no such label.
  std::string_view value(std::string_view name) const;
  const std::vector<Label>& all() const { return labels_; }  ///< Sorted by name.
  std::string to_string() const;

  friend bool operator==(const Labels&, const Labels&) = default;

 private:
  std::vector<Label> labels_;
};

}  // namespace multiraft::placement
