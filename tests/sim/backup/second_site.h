#pragma once
// A cluster beside production, with applications and an agent of its own.

#include <string>
#include <utility>

#include "agents.h"
#include "applications.h"
#include "scene.h"

namespace multiraft::backup_sim {

/// Both run for as long as this exists.
struct SecondSite {
  SecondSite(Scene& scene, Site place, Applications::Pace pace)
      : site(std::move(place)),
        applications(scene, site, pace),
        agent(scene, site, "the agent of " + site.name) {
    scene.scheduler.spawn(nullptr, [this] { agent.run(); });
  }
  ~SecondSite() { agent.remove(); }

  Site site;
  Applications applications;
  AgentService agent;
};

}  // namespace multiraft::backup_sim
