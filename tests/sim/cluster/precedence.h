#pragma once
// A graph that says which of its nodes must come before which.

#include <cstddef>
#include <vector>

namespace multiraft::sim {

class Precedence {
 public:
  explicit Precedence(size_t nodes) : later_(nodes), earlier_(nodes) {}

  size_t add_node();
  void order(size_t first, size_t second);
  /// For each node, whether it must come before or after this one.
  std::vector<bool> before(size_t node) const { return reached(earlier_, node); }
  std::vector<bool> after(size_t node) const { return reached(later_, node); }
  /// The nodes that are in a cycle or behind one.
  std::vector<size_t> unordered() const;

 private:
  using Edges = std::vector<std::vector<size_t>>;

  static std::vector<bool> reached(const Edges& edges, size_t from);

  Edges later_;
  Edges earlier_;
};

}  // namespace multiraft::sim
