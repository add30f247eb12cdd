#pragma once
// The reads of a server's own clients, until it is known that its state is new enough for them (D 6.4).

#include "protocol/client_messages.hpp"

#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace troupe::nodes {

/// One question to the leader serves all reads that have come by then. Those that come while it is on its way
/// wait for the next: what is committed now may not have been when it was answered.
class read_queue {
 public:
  struct read {
    client_request request;
    instant since;
  };

  /// @param initial_id  request ids count up from here; see initial_request_id()
  explicit read_queue(std::uint64_t initial_id) : last_question_(initial_id) {}

  void add(client_request r, instant now);
  bool is_empty() const { return clients_.empty(); }

  /// The number of a new question, if there is something to ask and nothing is asked now.
  std::optional<std::uint64_t> ask();
  /// The id of the unanswered request, if any. A retransmission reuses it, so a slow response still counts.
  std::optional<std::uint64_t> pending_id() const;
  /// Abandons the unanswered request, because it was refused or the leader has changed.
  void ask_again();
  void note_answer(std::uint64_t question, log_index committed);

  /// Hands over all reads that a state up to `applied` can answer. One that `serve` refuses waits for the
  /// next entry.
  void serve(log_index applied, const std::function<bool(const client_request&)>& serve);
  /// All of one client's, in their order: it must not read what it writes later.
  std::vector<client_request> take_of(const std::string& client);
  std::vector<client_request> give_up(instant before);

 private:
  std::vector<client_request> take_if(const std::function<bool(const read&)>& is_wanted);
  void forget(const client_request& r);

  using list = std::list<read>;
  struct answered {
    log_index committed;
    list reads;
  };

  list ready_; ///< but for the time in the log
  std::list<answered> answered_;
  list asked_;
  list waiting_;
  std::uint64_t last_question_;
  std::unordered_map<std::string, std::size_t> clients_; ///< how many reads of each are here
};

} // namespace troupe::nodes
