mr_module(wire
  PUBLIC batch.h boot_record.h call_tags.h frame.h handshake.h messages.h snapshot_frames.h
  SOURCES batch.cc batch_reader.cc boot_record.cc call_tags.cc frame.cc handshake.cc snapshot_frames.cc
  DEPS mr_raft mr_base)

mr_test(wire_test
  SOURCES batch_test.cc boot_record_test.cc call_tags_test.cc frame_test.cc snapshot_frames_test.cc
  DEPS mr_wire rapidcheck rapidcheck_gtest)
