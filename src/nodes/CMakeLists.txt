# What this node knows of the others.
mr_module(nodes COLD
  PUBLIC boot_table.h contact_table.h leader_table.h member_state.h node_facts.h node_table.h gossip/agent.h gossip/messages.h gossip/packet.h
         gossip/suspicion.h gossip/swim.h gossip/update_queue.h liveness/pulse_board.h
         liveness/pulse_watch.h cluster_clock.h report_table.h peer_versions.h port_problems.h self_report.h replication_report.h
         cut_report.h history_report.h
  SOURCES boot_table.cc contact_table.cc gossip/agent.cc gossip/messages.cc gossip/packet.cc gossip/swim.cc
          gossip/swim_gossip.cc gossip/swim_probe.cc gossip/update_queue.cc leader_table.cc
          liveness/pulse_board.cc liveness/pulse_watch.cc node_facts.cc node_table.cc
          cluster_clock.cc peer_versions.cc self_report.cc replication_report.cc
  DEPS mr_wire mr_raft mr_env mr_base absl::flat_hash_map absl::function_ref
  PRIVATE_DEPS OpenSSL::Crypto)

mr_test(nodes_test
  SOURCES gossip/messages_test.cc gossip/packet_test.cc gossip/update_queue_test.cc
          leader_table_test.cc liveness/pulse_test.cc node_table_test.cc cluster_clock_test.cc
          self_report_test.cc replication_report_test.cc
  DEPS mr_nodes)
