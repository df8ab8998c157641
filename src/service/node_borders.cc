// The part of NodeService that finds out where the keys of a range have gone.

#include <utility>

#include "kv/reader_of.h"
#include "service/node_service.h"
#include "service/replies.h"

namespace multiraft::service {

void NodeService::learn_borders(GroupId range, int more, Error error, Callback<void(Error)> done) {
  context_.host->read(
      range, host::ReadMode::kLocal,
      [this, range, more, error = std::move(error),
       done = std::move(done)](const host::ReadPermit& permit) mutable {
        kv::RangeDescriptor borders;
        if (permit.status) borders = kv::reader_of(*permit.state_machine)->descriptor();
        on(executor_, [this, range, more, borders = std::move(borders), error = std::move(error),
                       done = std::move(done)]() mutable {
          if (borders.version == 0) return done(std::move(error));
          error.detail +=
              "; range " + to_string(range) + " is at version " + std::to_string(borders.version);
          ranges_.learn({range, borders.version, std::move(borders.start), std::move(borders.end)});
          const GroupId heir = borders.frozen ? borders.frozen->into : borders.last_child;
          if (borders.frozen) error.detail += " and being merged";
          if (more == 0 || !heir) return done(std::move(error));
          learn_borders(heir, more - 1, std::move(error), std::move(done));
        });
      });
}

}  // namespace multiraft::service
