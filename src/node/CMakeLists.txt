mr_module(node COLD
  PUBLIC gossip.h kv_node.h node.h secure_node.h usage_probe.h
  SOURCES gossip.cc node.cc kv_node.cc replica_inspector.cc report_exchange.cc secure_node.cc
          usage_probe.cc
  DEPS mr_etcd_store mr_keyspace mr_service mr_upkeep mr_cluster mr_nodes mr_host mr_kv mr_registry mr_state_dir mr_env mr_base
       mr_security
  PRIVATE_DEPS mr_wire)
