#pragma once
// Per-client limits that keep a malicious or faulty client from exhausting the server's memory.

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace troupe::resp {

inline constexpr std::size_t kibibyte = 1'024;
inline constexpr std::size_t mebibyte = 1'024 * kibibyte;

/// The total size of a command's arguments. Also limits a transaction, which is a single log entry.
inline constexpr std::size_t max_command_bytes = 16 * mebibyte;
inline constexpr std::size_t max_args = mebibyte;
/// Above these, a request is a protocol error in Redis too. Below them, one that is too large is skipped.
inline constexpr std::size_t max_protocol_bulk_bytes = 512 * mebibyte;
inline constexpr std::size_t max_protocol_args = INT32_MAX;
/// The length of an inline command or a RESP header line.
inline constexpr std::size_t max_line_bytes = 64 * kibibyte;

/// The length of a node name or an error code. Both are stored indefinitely.
inline constexpr std::size_t max_name_bytes = 255;
/// The length of a subscribed channel or pattern. It is sent to every peer in one message, on the connection
/// that also carries Raft's heartbeats.
inline constexpr std::size_t max_subscription_name_bytes = 256 * kibibyte;
/// Names per COMMAND INFO or COMMAND DOCS call. Each can add kilobytes to the reply.
inline constexpr std::size_t max_described_commands = 1'000;

/// Stricter limits before authentication, as in Redis.
inline constexpr std::size_t max_unauthenticated_args = 10;
inline constexpr std::size_t max_unauthenticated_arg_bytes = 16 * kibibyte;
inline constexpr std::size_t max_unauthenticated_input_bytes = mebibyte;

/// Backpressure: a client's input is paused while its pending commands reach either limit.
inline constexpr std::size_t max_pending_commands = 10'000;
inline constexpr std::size_t max_pending_bytes = 2 * max_command_bytes;

/// Flow control; see `write_window`. Only the simulator lowers these. They are in the unit of `write_cost`.
struct window_limits {
  std::size_t allowance = 32 * kibibyte;
  std::size_t min_size = mebibyte; ///< where a commit takes no time
  std::size_t max_size = 8 * mebibyte;
};

/// Backpressure: a client's commands wait while this much output is unsent.
inline constexpr std::size_t output_soft_limit = mebibyte;
/// Backpressure: limits the total size of the outstanding replies, estimated from recent ones.
inline constexpr std::size_t max_estimated_reply_bytes = 4 * mebibyte;
/// The estimate before the first reply.
inline constexpr std::size_t initial_reply_estimate = max_estimated_reply_bytes / 16;
/// Backpressure, for when the estimate was wrong: at this much unsent output, the router pauses the client's
/// reads. It cannot pause a write, or the reads before one. So a write waits while the given number of
/// earlier commands may still return stored data.
inline constexpr std::size_t read_pause_bytes = 2 * max_estimated_reply_bytes;
inline constexpr std::size_t max_data_replies_before_write = 256;
/// After this many reads in a row, it is also the limit. Writes are then rare, so their waits cost little.
inline constexpr std::size_t max_read_run_before_write = 32;
/// The default hard limits of `client-output-buffer-limit`.
inline constexpr std::size_t output_hard_limit = 256 * mebibyte;
inline constexpr std::size_t pubsub_output_limit = 32 * mebibyte;

/// The keys that CLIENT TRACKING remembers for all clients, unless half of `maxmemory-clients` is less. Above
/// it, keys are invalidated early.
inline constexpr std::size_t max_tracking_table_bytes = 256 * mebibyte;
/// The BCAST prefixes of one client.
inline constexpr std::size_t max_tracking_prefix_bytes = mebibyte;

/// A client that holds less is small: it is read even while memory is short, and a full budget does not
/// disconnect it.
inline constexpr std::size_t large_request_bytes = 64 * kibibyte;

/// Large requests are read in turns from this far before the node's reserve, so that half-read requests alone
/// do not reach it.
inline constexpr std::size_t request_headroom_bytes = 4 * max_command_bytes;

/// Buffers up to this capacity are kept for reuse. They do not count as the client's memory.
inline constexpr std::size_t retained_buffer_bytes = 2 * kibibyte;

} // namespace troupe::resp
