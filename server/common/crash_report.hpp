#pragma once
// Names the log entry that a thread was applying when it killed the process.

#include "protocol/raft/entry.hpp"

#include <string>
#include <string_view>

namespace troupe::common {

/// Calls `report_crash` on SIGSEGV, SIGBUS, SIGFPE, SIGILL and SIGABRT, and when a sanitizer stops the
/// process. The exit status and the core dump do not change. Calls `exit_for_lack_of_memory` when `new`
/// fails. Call it once, before threads start.
/// @param data_dir  appears in the suggested command; empty: there is nothing to recover
void install_crash_report(const std::string& data_dir);

/// Records the entry that the calling thread is applying; null: none. Only one thread applies at a time.
/// @param offset  the number of the entry's writes that are already applied
/// @param is_replay  nothing else needs memory meanwhile. Only then can a crash show that the entry is at
///   fault, so only then does the report suggest leaving it out.
void set_applying_entry(const raft::entry* entry, std::size_t offset = 0, bool is_replay = true);
bool is_applying_entry();

/// If the calling thread is applying an entry, logs it to standard error, once. Async-signal-safe.
void report_crash(std::string_view cause);

/// Logs the remedy, with the entry that any thread is applying, and exits with status 2. Allocates nothing.
[[noreturn]] void exit_for_lack_of_memory();

/// Ends the process with `status` in two seconds. Call it before a last write to standard error, which blocks
/// forever if that is a full pipe. Async-signal-safe.
void set_exit_deadline(int status);

} // namespace troupe::common
