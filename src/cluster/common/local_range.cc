#include "cluster/common/local_range.h"

#include <utility>

#include "kv/kv_engine.h"

namespace multiraft::cluster {

void read_local_range(NodeContext& context, GroupId range,
                      Callback<void(Result<LocalRange>)> done) {
  context.host.read(
      range, host::ReadMode::kLocal,
      [done = context.guard_posted(std::move(done))](const host::ReadPermit& permit) mutable {
        if (!permit.status) return done(Result<LocalRange>(permit.status));
        const auto reader = static_cast<const kv::KvStateMachine&>(*permit.state_machine).reader();
        done(Result<LocalRange>(LocalRange{reader->descriptor(), reader->extents()}));
      });
}

}  // namespace multiraft::cluster
