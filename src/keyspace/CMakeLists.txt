mr_module(keyspace
  PUBLIC group_router.h host_peers.h member_choice.h peers.h remote_ranges.h retry.h router.h
         watch/watches.h txn/transactions.h history/feeds.h history/snapshots.h fences.h
  SOURCES member_choice.cc batch.cc local_ranges.cc range_caller.cc remote_ranges.cc router.cc
          span_walk.cc split.cc range_codec.cc host_peers.cc answer_pacer.cc
          exactly_once.cc group_router.cc peer_server.cc fences.cc span_commands.cc log_boundaries.cc
          watch/local_parts.cc watch/merged_watch.cc watch/poll_messages.cc watch/poll_server.cc
          watch/polled_parts.cc watch/watches.cc watch/held_answers.cc
          txn/attempt.cc txn/coordinator.cc txn/ending.cc txn/questions.cc
          txn/forgets.cc txn/sweeper.cc txn/transactions.cc txn/lock_free.cc txn/pieces.cc
          txn/read_rounds.cc txn/refresh.cc txn/transact.cc txn/log_joiner.cc
          history/cut_attempt.cc
          history/cut_messages.cc history/cut_round.cc history/cuts.cc history/feed_pins.cc
          history/blocker_endings.cc history/checkpoint_stalls.cc history/cut_pace.cc
          history/snapshot_census.cc history/snapshot_lookup.cc
          history/feeds.cc history/pin_calls.cc history/snapshot_id.cc history/snapshots.cc
          watch/merged_catch_up.cc watch/merged_checkpoints.cc watch/merged_feeds.cc
          watch/merged_scan.cc history/feed_consumers.cc history/feed_lookup.cc
          history/feed_restarts.cc history/ledger_cache.cc history/pin_batches.cc
          history/range_ledger.cc history/span_sweep.cc history/checkpoint_ages.cc
          watch/merged_snapshots.cc
  DEPS mr_service mr_kv mr_env mr_base)

mr_test(keyspace_test
  SOURCES range_codec_test.cc router_test.cc watch/poll_messages_test.cc watch/watches_test.cc
          history/cut_messages_test.cc history/feed_messages_test.cc history/range_ledger_test.cc
  DEPS mr_keyspace mr_rest_testing mr_env_sim)
mr_test(keyspace_txn_test SOURCES txn/model_test.cc DEPS mr_keyspace mr_kv_testing mr_env_sim)
