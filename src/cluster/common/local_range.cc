#include "cluster/common/local_range.h"

#include <utility>

#include "kv/reader_of.h"

namespace multiraft::cluster {

void read_local_range(NodeContext& context, GroupId range,
                      Callback<void(Result<LocalRange>)> done) {
  context.host.inspect(range, [done = context.guard_posted(std::move(done))](
                                  const host::ReadPermit& permit) mutable {
    if (!permit.status) return done(Result<LocalRange>(permit.status));
    const auto reader = kv::reader_of(*permit.state_machine);
    done(Result<LocalRange>(
        LocalRange{reader->descriptor(), reader->extents(), permit.applied_index}));
  });
}

}  // namespace multiraft::cluster
