mr_fuzz(etcd_port_bytes port_fuzz.cc mr_etcd_port mr_env_sim)
