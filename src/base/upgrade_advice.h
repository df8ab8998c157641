#pragma once
// What to do about a feature that needs a higher cluster version.

/// The end of each such error. It is a macro, so that it can be joined to other literals.
#define MR_UPGRADE_ADVICE \
  ": upgrade all nodes first, and finalize the upgrade if multiraftctl health shows version_held"
