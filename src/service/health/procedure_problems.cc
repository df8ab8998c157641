#include "service/health/procedure_problems.h"

#include "service/name_list.h"

namespace multiraft::service {
namespace {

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
  add_restoring_stores(view, problems);
}

}  // namespace multiraft::service
