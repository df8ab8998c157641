#pragma once
// Lets long computations give way to threads that serve requests (ADR 0058).

namespace multiraft::env {

/// Offers the CPU to threads that are waiting for it. Call it about every 100 microseconds, and
/// never while holding a lock. It returns at once if no thread is waiting.
///
/// A thread spends at most three times as long in this function as outside of it, so it cannot
/// starve. No attribute of the thread changes, and a simulation cannot observe the call.
void yield_cpu();

}  // namespace multiraft::env
