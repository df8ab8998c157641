#pragma once
// Makes -restored_at act once. The file `restored_at` of the state directory has the time that the
// flag has given, and says whether the node has acted on it (node/epoch_keeper.h). It is
// written before the node starts, so an interrupted start continues even without the flag.

#include <cstdint>
#include <string>

#include "env/file_system.h"
#include "multiraft/status.h"

namespace multiraft::server {

struct RestoredCopy {
  /// At every start. `flag_s` is 0 without the flag, and `now_s` is the clock; both count seconds
  /// since 1970. Returns the time of the restore that is unfinished, or 0 if there is none.
  /// kInvalidArgument if the flag would act, and its time is not recent.
  static Result<uint64_t> begin(env::FileSystem& fs, const std::string& state_dir, uint64_t flag_s,
                                uint64_t now_s, bool is_new_directory);
  static Status finish(env::FileSystem& fs, const std::string& state_dir, uint64_t restored_s);
};

}  // namespace multiraft::server
