mr_module(rest
  PUBLIC openapi.h operation_text.h rest_server.h
  SOURCES accept.cc admin_handler.cc cluster_handlers.cc etag.cc forwarder.cc
          key_bounds.cc key_text.cc kv_handlers.cc in_turn.cc request_cost.cc listing.cc
          operation_text.cc range_info_handlers.cc recovery_handler.cc redirect.cc report_handler.cc
          set_aside_handlers.cc snapshot_cuts.cc ranking_cache.cc
          request_state.cc rest_handler.cc rest_server.cc v1_key_handlers.cc v1_range_handlers.cc
          stream_relay.cc remote_stream.cc watch/position_text.cc watch/event_streams.cc
          placement_handlers.cc routes/match.cc routes/openapi.cc routes/table.cc
          watch/watch_handler.cc routes/schema.cc routes/response_schemas.cc
          console_handler.cc traffic_history.cc traffic_handler.cc restore_handlers.cc
          answers.cc charged_text.cc preconditions.cc safeguards.cc time_limits.cc
          access/audit_log.cc access/authenticator.cc access/gate.cc access/audited_body.cc
          access/user_handler.cc access/confirmation.cc
          access/revocation_handler.cc
          history/feed_handlers.cc history/requests.cc history/snapshot_handlers.cc
          backup_record_handlers.cc bundle_handler.cc fence_handlers.cc
  DEPS mr_keyspace mr_service mr_http mr_security mr_env mr_base
  PRIVATE_DEPS mr_responses mr_api mr_backup mr_client mr_kv Boost::headers Boost::json absl::strings)
foreach(name answers fields operations requests)
  mr_embed(mr_rest openapi_${name} ../api/openapi/${name}.json)
endforeach()
mr_embed_console(mr_rest)

mr_testing(mr_rest_testing
  SOURCES testing/fake_administration.cc testing/fake_service.cc testing/test_links.cc
  DEPS mr_rest mr_kv mr_env_posix)

mr_test(rest_test REBINDS_PORTS
  SOURCES accept_test.cc admin_test.cc etag_test.cc forwarder_test.cc http_server_test.cc
          keyspace_test.cc report_test.cc client_headers_test.cc
          redirect_test.cc request_state_test.cc
          rest_server_test.cc v1_keys_test.cc watch/position_text_test.cc watch_test.cc
          routes/document_test.cc routes/match_test.cc retries_test.cc history/requests_test.cc
  DEPS mr_rest_testing mr_env_sim Boost::json
  DEFINES MULTIRAFT_API_DOCUMENT="${PROJECT_SOURCE_DIR}/docs/reference/http.md")
mr_test(response_schemas_test SOURCES routes/response_schemas_test.cc DEPS mr_rest mr_responses)
