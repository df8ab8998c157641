mr_module(admission
  PUBLIC account.h accounts.h apply_cost.h caller.h controller.h disk_wait.h fair_queue.h meter.h
         parent_budget.h read_pool.h scheduler.h share.h tenants.h write_windows.h
         command_costs.h span_estimate.h pace_exchange.h pace_notice.h write_pacer.h
         divided_limit.h quota.h
  SOURCES accounts.cc parent_budget.cc read_pool.cc scheduler.cc share.cc tenants.cc write_windows.cc
          pace_exchange.cc quota.cc write_pacer.cc
  DEPS mr_env mr_base absl::flat_hash_map absl::function_ref)

mr_test(admission_test
  SOURCES parent_budget_test.cc read_pool_test.cc scheduler_test.cc share_test.cc
          write_windows_test.cc pacing_test.cc quota_test.cc
  DEPS mr_admission mr_env_posix mr_env_sim)
