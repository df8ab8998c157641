mr_module(api
  PUBLIC change_body.h json_body.h json_document.h problem.h query.h text.h
         group_id.h placement_json.h transaction_body.h credentials.h user_json.h backup_json.h
  SOURCES change_body.cc json_body.cc json_document.cc problem.cc
          placement_json.cc query.cc text.cc operation_fields.cc transaction_body.cc credentials.cc user_json.cc
          backup_json.cc
  DEPS mr_responses mr_auth mr_service mr_http mr_kv mr_base
  PRIVATE_DEPS Boost::headers Boost::json absl::strings)

mr_test(api_test
  SOURCES change_body_test.cc json_body_test.cc query_test.cc text_test.cc
          placement_json_test.cc transaction_body_test.cc
          history_body_test.cc
  DEPS mr_api Boost::json)
