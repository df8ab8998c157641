mr_fuzz(agent_changes changes_fuzz.cc mr_agent)
mr_fuzz(agent_layout layout_fuzz.cc mr_agent)
mr_fuzz(agent_patch patch_fuzz.cc mr_agent)
