#pragma once
// The checksum at the end of a snapshot file.

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

struct evp_md_ctx_st;

namespace multiraft::etcd_snapshot {

/// etcd's tools expect a checksum if the size of a file is kSha256Bytes above a multiple of this.
inline constexpr size_t kSectorBytes = 512;
inline constexpr size_t kSha256Bytes = 32;

class Sha256 {
 public:
  Sha256();
  void add(std::string_view bytes);
  /// Returns kSha256Bytes bytes. This must be the last call.
  std::string finish();

 private:
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> state_;
};

}  // namespace multiraft::etcd_snapshot
