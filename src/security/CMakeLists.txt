# OpenSSL's types occur in private headers only.
mr_module(security
  PUBLIC authority.h client_network.h directory.h node_security.h policy.h trust_records.h
         tenant_gate.h digest.h node_directory.h rotation.h
  SOURCES acceptor.cc certificates.cc client_network.cc connect.cc names.cc tls_context.cc
          tls_session.cc tls_stream.cc authority.cc credentials.cc directory.cc node_security.cc
          refusal_log.cc client_authority.cc tenant_gate.cc
          issuers.cc live_trust.cc trust.cc trust_file.cc trust_records.cc
          admin_token.cc digest.cc expiry.cc file_writes.cc node_directory.cc rotation.cc
  DEPS mr_env mr_base
  PRIVATE_DEPS mr_nodes mr_wire OpenSSL::SSL OpenSSL::Crypto)

mr_test(security_test
  SOURCES expiry_test.cc rotation_test.cc names_test.cc node_security_test.cc trust_records_test.cc
          foreign_certificates_test.cc
  DEPS mr_security mr_env_posix mr_nodes mr_env_sim OpenSSL::SSL OpenSSL::Crypto)
