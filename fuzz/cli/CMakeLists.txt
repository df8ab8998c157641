mr_fuzz(cli_rows rows_fuzz.cc mr_cli absl::strings)
