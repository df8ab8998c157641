mr_fuzz(nodes_gossip gossip_fuzz.cc mr_nodes)
mr_fuzz(nodes_report report_fuzz.cc mr_nodes mr_admission)
mr_fuzz(nodes_replication replication_fuzz.cc mr_nodes)
