#pragma once
// A place where a cluster runs, such as production or staging.

#include <string>

#include "cluster.h"
#include "location.h"

namespace multiraft::backup_sim {

struct Site {
  std::string name;
  Cluster* cluster = nullptr;    ///< It is another one after the site has returned to a copy.
  Location* location = nullptr;  ///< For the next agent that starts here.
};

}  // namespace multiraft::backup_sim
