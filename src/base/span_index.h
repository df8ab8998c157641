#pragma once
// Finds the ranges of keys that contain a given key, among many that come and go.

#include <cstdint>
#include <memory>
#include <string_view>
#include <tuple>
#include <utility>

#include "base/assert.h"
#include "base/prng.h"
#include "base/span.h"

namespace multiraft {

/// A treap by start, whose nodes know the furthest end below them. Changes take logarithmic time,
/// and so does a search for each item that it finds. The bytes of a span must stay while it is
/// here.
template <class Item>
class SpanIndex {
 public:
  explicit SpanIndex(uint64_t seed) : random_(seed) {}

  /// `serial` tells spans with the same start apart.
  void insert(Span span, uint64_t serial, Item item) {
    insert(root_, std::make_unique<Node>(
                      Node{span, span, serial, random_.next(), std::move(item), nullptr, nullptr}));
  }
  /// The span must have been inserted with this serial.
  void erase(Span span, uint64_t serial) { erase(root_, {span.start, serial}); }

  /// `visit` must not change the index.
  template <class Visit>
  void for_each_at(std::string_view key, Visit&& visit) const {
    visit_at(root_.get(), key, visit);
  }
  template <class Visit>
  void for_each(Visit&& visit) const {
    visit_all(root_.get(), visit);
  }

 private:
  struct Node;
  using Link = std::unique_ptr<Node>;
  using Place = std::pair<std::string_view, uint64_t>;
  struct Node {
    Span span;
    Span furthest;
    uint64_t serial;
    uint64_t priority;
    Item item;
    Link left, right;

    Place place() const { return {span.start, serial}; }
    void update() {
      furthest = span;
      for (const Node* child : {left.get(), right.get()}) {
        if (child != nullptr && ends_before(furthest.end, child->furthest.end)) {
          furthest = child->furthest;
        }
      }
    }
  };

  static void split(Link tree, const Place& at, Link& before, Link& after) {
    if (!tree) return;
    const bool is_before = tree->place() < at;
    Link& side = is_before ? before : after;
    side = std::move(tree);
    if (is_before) {
      split(std::move(side->right), at, side->right, after);
    } else {
      split(std::move(side->left), at, before, side->left);
    }
    side->update();
  }
  static Link join(Link before, Link after) {
    if (!before || !after) return before ? std::move(before) : std::move(after);
    if (before->priority > after->priority) {
      before->right = join(std::move(before->right), std::move(after));
      before->update();
      return before;
    }
    after->left = join(std::move(before), std::move(after->left));
    after->update();
    return after;
  }
  static void insert(Link& tree, Link node) {
    if (tree && tree->priority >= node->priority) {
      Link& side = node->place() < tree->place() ? tree->left : tree->right;
      insert(side, std::move(node));
    } else {
      split(std::move(tree), node->place(), node->left, node->right);
      tree = std::move(node);
    }
    tree->update();
  }
  static void erase(Link& tree, const Place& at) {
    MR_ASSERT_MSG(tree != nullptr, "the span is not in the index");
    if (at == tree->place()) {
      tree = join(std::move(tree->left), std::move(tree->right));
      return;
    }
    erase(at < tree->place() ? tree->left : tree->right, at);
    tree->update();
  }
  template <class Visit>
  static void visit_at(const Node* node, std::string_view key, Visit& visit) {
    for (; node != nullptr && node->furthest.ends_after(key); node = node->right.get()) {
      visit_at(node->left.get(), key, visit);
      if (key < node->span.start) return;
      if (node->span.ends_after(key)) visit(node->item);
    }
  }
  template <class Visit>
  static void visit_all(const Node* node, Visit& visit) {
    for (; node != nullptr; node = node->right.get()) {
      visit_all(node->left.get(), visit);
      visit(node->item);
    }
  }

  Prng random_;
  Link root_;
};

}  // namespace multiraft
