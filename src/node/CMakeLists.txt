mr_module(node COLD
  PUBLIC epoch_keeper.h epoch_rules.h first_write.h gossip.h kv_node.h node.h secure_node.h usage_probe.h
         machine_check.h
  SOURCES gossip.cc node.cc kv_node.cc replica_inspector.cc report_exchange.cc secure_node.cc
          usage_probe.cc epoch_keeper.cc epoch_rules.cc first_write.cc machine_check.cc
  DEPS mr_etcd_store mr_keyspace mr_service mr_upkeep mr_cluster mr_nodes mr_host mr_kv mr_registry mr_state_dir mr_env mr_base
       mr_security
  PRIVATE_DEPS mr_wire)

mr_test(epoch_rules_test SOURCES epoch_rules_test.cc DEPS mr_node)
