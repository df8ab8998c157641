mr_fuzz(continuous_changes changes_fuzz.cc mr_continuous)
mr_fuzz(continuous_layout layout_fuzz.cc mr_continuous)
