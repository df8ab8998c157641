mr_module(registry COLD
  PUBLIC precondition.h codec.h command.h former_ports.h machine.h operation.h range_map.h registry.h store.h
         targets.h types.h view.h key_table.h recovery_marks.h restore.h node_choice.h lost_disks.h
         feed.h backup.h skipped_serials.h successors.h epoch.h fence.h single_voter.h
         deleted_groups.h replica_trust.h
  SOURCES codec.cc command.cc machine.cc operation_table.cc range_map.cc registry.cc targets.cc
          codec_targets.cc registry_targets.cc recovery_marks.cc single_voter.cc
          registry_groups.cc registry_merges.cc registry_operations.cc registry_placement.cc
          registry_restores.cc former_ports.cc lost_disks.cc
          registry_ranges.cc registry_recovery.cc view.cc registry_comparisons.cc registry_versions.cc
          registry_users.cc registry_stores.cc store.cc registry_feeds.cc registry_backups.cc
          codec_feeds.cc digests.cc precondition.cc
          key_table.cc registry_keys.cc node_choice.cc registry_zones.cc registry_requesters.cc
          successors.cc registry_successors.cc registry_epochs.cc registry_fences.cc
          deleted_groups.cc saved_history.cc replica_trust.cc codec_groups.cc codec_import.cc
  DEPS mr_auth mr_placement mr_base absl::flat_hash_map)

mr_test(registry_test
  SOURCES codec_test.cc machine_test.cc range_map_test.cc registry_merges_test.cc
          registry_operations_test.cc targets_test.cc registry_restores_test.cc lost_disks_test.cc
          registry_placement_test.cc registry_ranges_test.cc registry_recovery_test.cc registry_test.cc
          registry_comparisons_test.cc registry_users_test.cc registry_stores_test.cc
          precondition_test.cc deleted_groups_test.cc
          registry_keys_test.cc registry_zones_test.cc registry_requesters_test.cc
          registry_feeds_test.cc registry_backups_test.cc registry_successors_test.cc
          single_voter_test.cc
          registry_epochs_test.cc registry_fences_test.cc
  DEPS mr_registry mr_env_sim absl::strings rapidcheck rapidcheck_gtest)
