#pragma once
// The replica's codec for the JSON protocol of the course simulators (docs/simulator.md).
// Peer messages are encoded from the field lists in protocol/messages.hpp.
//
//   {"src":"0001","dst":"0000","leader":"0001","type":"append_request","term":7, ... ,
//    "entries":[[7,["00A3","F31"],"SET","key","value"],[7,"no_op"],[7,"configuration",["0000"],["0001"]]]}
//
// Entries are arrays, because keys would dominate their size: the term, then the entry type or the
// client id and MID (message id), then the payload. The index is not sent: it follows from
// `previous_index` and the entry's position.
//
// Raft's entries and snapshots are binary. An entry is sent as above if it holds a request whose strings are
// UTF-8, and otherwise as `[7,"data",BASE64]`. The `data` of a snapshot chunk is always base64.

#include "actors/json/directory.hpp"
#include "protocol/client_messages.hpp"
#include "protocol/messages.hpp"
#include "protocol/raft/options.hpp"

#include <cstddef>
#include <expected>
#include <memory>
#include <string>
#include <string_view>
#include <variant>

namespace troupe::json {

/// Size limits of the transport.
struct limits {
  /// See max_message_bytes in transport.hpp.
  std::size_t max_datagram_bytes = 65'507;
};

/// Maximum size of an append_request without its entries.
inline constexpr std::size_t append_overhead_bytes = 512;
/// Maximum combined size of a JSON-escaped client id and MID. Every reply repeats both.
inline constexpr std::size_t max_request_id_bytes = 512;
/// Maximum size of a client reply without its id, MID and value.
inline constexpr std::size_t reply_overhead_bytes = 128;
/// Maximum nesting depth of arrays and objects.
inline constexpr std::size_t max_depth = 16;

/// Fails if the request is too large for the transport. Each argument must fit into both the append_request
/// that replicates it and the reply to a later read.
std::expected<void, std::string> check_request_size(const client_request& request, std::size_t max_bytes);

/// A message from another replica.
struct from_peer {
  replica_id from;
  replica_id leader; ///< the sender's leader hint; `no_replica` for `FFFF` or an unknown id
  peer_message message;
};

/// An invalid request with a valid id. The client receives `fail` with the one-line reason.
struct invalid_request {
  request_id id;
  std::string reason;
};

/// A valid message that needs no action: another replica's hello.
struct ignored_message {};

/// Why a message was dropped.
enum class decode_error_kind {
  malformed,      ///< invalid JSON
  not_utf8,       ///< invalid UTF-8 or an unpaired surrogate
  too_deep,       ///< nested deeper than `max_depth`
  too_long,       ///< exceeds the limit of every transport
  not_an_object,  ///< valid JSON, but not an object
  missing_field,  ///< a required field is missing
  wrong_type,     ///< a field has the wrong JSON type
  out_of_range,   ///< a number outside 0 .. 2^64 - 1, or a string of invalid length or format
  inconsistent,   ///< the fields contradict each other or a Raft invariant
  unknown_type,   ///< not a message type that replicas accept
  foreign_sender, ///< the sender may not send this type, or is this replica
  not_for_us,     ///< addressed to another replica or a client
};
inline constexpr std::size_t decode_error_kind_count = 12;

/// Returns the enumerator's name.
std::string_view to_string(decode_error_kind kind);

struct decode_error {
  decode_error_kind kind;
  std::string text; ///< one printable line of at most about 200 bytes
};

using decode_result = std::variant<from_peer, client_request, invalid_request, ignored_message, decode_error>;

/// Encodes and decodes the messages of one replica. Reuses its buffers, so it is not thread-safe.
class codec {
 public:
  codec(directory replicas, limits transport);
  ~codec();
  codec(codec&&) noexcept;
  codec& operator=(codec&&) noexcept;

  const directory& replicas() const { return replicas_; }

  /// Decodes one message. Throws only std::bad_alloc. Allows a trailing newline, ignores unknown fields, and
  /// uses the first of duplicate keys.
  ///
  /// A decoded peer message is validated:
  /// - Entries are consecutive. Their terms are at least 1 and `previous_term`, and never decrease.
  /// - No term exceeds the message's term, and an index is 0 exactly when its term is 0.
  /// - Configurations are sorted and contain a voter.
  /// - The term and the payload's index are below 2^62, and no offset overflows.
  /// - The index in an `append_rejected` is at least 1.
  ///
  /// A client request yields `invalid_request` if a key or value is missing, is not a string, or is too large
  /// to replicate and read back. It yields `decode_error` if the sender and MID are unreadable or exceed
  /// `max_request_id_bytes`. The client's leader hint is ignored.
  decode_result decode(std::string_view bytes);

  /// All encoders overwrite `out` with compact JSON, without a newline. `leader` is the current leader hint
  /// or `no_replica`.
  ///
  /// A message to `no_replica` is a broadcast. The caller must bound its size; see `wire_bytes`.
  void encode(const peer_message& message, replica_id to, replica_id leader, std::string& out) const;

  /// Encodes a reply to a client. A redirect carries its own leader hint. A reply that is oversized or not
  /// UTF-8 is sent without its value or reason.
  void encode(const client_reply& reply, replica_id leader, std::string& out) const;

  void encode_hello(replica_id leader, std::string& out) const;

 private:
  class parser;

  directory replicas_;
  limits limits_;
  std::unique_ptr<parser> parser_;
};

/// Encoded size of an entry, including its comma. Exact, except that the term counts as 20 digits. An
/// append_request never exceeds `append_overhead_bytes` plus the sum over its entries.
std::size_t wire_bytes(const raft::payload& payload);
std::size_t wire_bytes(const client_request& request);

/// Adjusts the Raft options so that every append_request and snapshot chunk fits into one message of the
/// transport, and limits a snapshot to 1 GiB.
raft::options fit_to_transport(raft::options options, const limits& transport);

/// Size of `text` as a JSON string, including the quotes.
std::size_t json_bytes(std::string_view text);

/// An encoded snapshot chunk never exceeds this overhead, plus `base64_size` of its data, plus `voter_bytes`
/// per voter and learner.
inline constexpr std::size_t snapshot_overhead_bytes = 512;
inline constexpr std::size_t voter_bytes = 7;

} // namespace troupe::json
