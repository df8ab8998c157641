mr_fuzz(cli_rows rows_fuzz.cc mr_cli absl::strings)
mr_fuzz(cli_events events_fuzz.cc mr_client)
mr_fuzz(cli_key_target key_target_fuzz.cc mr_cli)
mr_fuzz(cli_process_stat process_stat_fuzz.cc mr_cli)
