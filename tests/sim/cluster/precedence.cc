#include "precedence.h"

namespace multiraft::sim {

size_t Precedence::add_node() {
  later_.emplace_back();
  earlier_.emplace_back();
  return later_.size() - 1;
}

void Precedence::order(size_t first, size_t second) {
  if (first == second) return;
  later_[first].push_back(second);
  earlier_[second].push_back(first);
}

std::vector<bool> Precedence::reached(const Edges& edges, size_t from) {
  std::vector<bool> seen(edges.size());
  std::vector<size_t> queue{from};
  for (size_t i = 0; i < queue.size(); ++i) {
    for (const size_t node : edges[queue[i]]) {
      if (!seen[node]) queue.push_back(node);
      seen[node] = true;
    }
  }
  return seen;
}

std::vector<size_t> Precedence::unordered() const {
  std::vector<size_t> waiting(later_.size());
  std::vector<size_t> free;
  for (size_t node = 0; node < later_.size(); ++node) {
    waiting[node] = earlier_[node].size();
    if (waiting[node] == 0) free.push_back(node);
  }
  for (size_t i = 0; i < free.size(); ++i) {
    for (const size_t node : later_[free[i]]) {
      if (--waiting[node] == 0) free.push_back(node);
    }
  }
  std::vector<size_t> left;
  for (size_t node = 0; node < later_.size(); ++node) {
    if (waiting[node] > 0) left.push_back(node);
  }
  return left;
}

}  // namespace multiraft::sim
