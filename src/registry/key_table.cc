#include "registry/key_table.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace multiraft::registry {

bool is_fingerprint(std::string_view text) {
  return text.size() == 64 && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

std::string fault_of(const Revocation& revocation) {
  if (!is_fingerprint(revocation.fingerprint)) {
    return "a fingerprint must have 64 hexadecimal digits in lower case";
  }
  if (revocation.note.size() > Revocation::kNoteBytesMax ||
      std::ranges::any_of(revocation.note, [](char c) { return c < ' ' || c > '~'; })) {
    return "a note may have up to " + std::to_string(Revocation::kNoteBytesMax) +
           " printable ASCII characters";
  }
  return {};
}

bool KeyTable::is_revoked(const std::string& fingerprint) const {
  return std::ranges::binary_search(revoked, fingerprint, {}, &Revocation::fingerprint);
}

const NodeKeys* KeyTable::keys_of(NodeId node) const {
  const auto found = std::ranges::lower_bound(nodes, node, {}, &NodeKeys::node);
  return found != nodes.end() && found->node == node ? &*found : nullptr;
}

size_t KeyTable::holder_count(const std::string& fingerprint) const {
  return static_cast<size_t>(std::ranges::count_if(nodes, [&](const NodeKeys& keys) {
    return std::ranges::count(keys.fingerprints, fingerprint) > 0;
  }));
}

bool KeyTable::is_revoked_on_removal(const NodeKeys& keys) const {
  const std::string& in_use = keys.fingerprints.back();
  return !in_use.empty() && holder_count(in_use) == 1 && !is_full();
}

void KeyTable::revoke(Revocation revocation) {
  if (is_revoked(revocation.fingerprint)) return;
  const auto place =
      std::ranges::lower_bound(revoked, revocation.fingerprint, {}, &Revocation::fingerprint);
  revoked.insert(place, std::move(revocation));
}

bool KeyTable::is_valid() const {
  const auto ascends = [](const auto& list, auto field) {
    return std::ranges::adjacent_find(list, std::greater_equal<>(), field) == list.end();
  };
  const auto is_revocation = [](const Revocation& each) { return fault_of(each).empty(); };
  const auto is_key = [](const std::string& key) { return key.empty() || is_fingerprint(key); };
  const auto has_keys = [&](const NodeKeys& keys) {
    return !keys.fingerprints.empty() && keys.fingerprints.size() <= NodeKeys::kKeysMax &&
           std::ranges::all_of(keys.fingerprints, is_key);
  };
  return ascends(revoked, &Revocation::fingerprint) && ascends(nodes, &NodeKeys::node) &&
         std::ranges::all_of(revoked, is_revocation) &&
         std::ranges::all_of(pending, is_revocation) && std::ranges::all_of(nodes, has_keys);
}

}  // namespace multiraft::registry
