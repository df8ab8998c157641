#include "service/health/procedure_problems.h"

#include "service/name_list.h"

namespace multiraft::service {
namespace {

void add_unfinished_restore(const registry::RegistryView& view, std::vector<Problem>& problems) {
  const registry::RestoreRecord* const restore = view.unfinished_restore();
  if (restore == nullptr) return;
  problems.push_back({"restore_incomplete",
                      registry::summary_of(*restore) + ", so its keys are unavailable",
                      "If it was interrupted, give it up with multiraftctl backup abandon, or "
                      "resume it with the same flags as before",
                      "multiraftctl backup restore DIR --continue", /*is_outage=*/true});
}

void add_restoring_stores(const registry::RegistryView& view, std::vector<Problem>& problems) {
  NameList stores;
  for (const auto& [port, id] : *view.stores()) {
    if (view.store(id)->restoring) stores.add(id);
  }
  if (stores.count() == 0) return;
  problems.push_back({"store_restoring",
                      "etcd stores that are closed until their restoration ends: " + stores.text(),
                      "If the restore was interrupted, resume it",
                      "multiraftctl backup restore PATH --continue"});
}

}  // namespace

void add_procedure_problems(const registry::RegistryView& view,
                            [[maybe_unused]] const nodes::ReportTable& reports,
                            std::vector<Problem>& problems) {
  add_unfinished_restore(view, problems);
  add_restoring_stores(view, problems);
}

}  // namespace multiraft::service
