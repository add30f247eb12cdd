#pragma once
// Lets a request reach the log twice without harm. A new leader answers for its predecessor, which may have
// answered already: so what a request was answered is part of the replicated state (D 6.3).

#include "actors/router/remembered_requests.hpp"
#include "protocol/state_machine.hpp"

#include <list>
#include <optional>
#include <string_view>
#include <unordered_map>

namespace troupe::actors {

/// A state machine around another one, which carries out each request once: a request that was carried out
/// before changes nothing and is answered as it was then.
///
/// What is remembered is bounded: the last `max_remembered_per_client` requests of each client, in the order
/// they were applied in, and of the clients the last `max_clients` whose requests were applied. A request
/// that is repeated after it was forgotten is carried out again, so a client must not repeat requests that
/// old.
class exactly_once : public state_machine {
 public:
  static constexpr std::size_t max_remembered_per_client = remembered_requests::most;
  static constexpr std::size_t max_clients = 10'000;
  /// A longer answer is given once, and afterwards as an empty text: or a few clients that exchange one large
  /// value would have every replica keep it a thousand times.
  static constexpr std::size_t max_remembered_bytes = 1'024;

  explicit exactly_once(std::unique_ptr<state_machine> inner);
  ~exactly_once() override;

  /// What a request was answered; nothing if it was not carried out, or is forgotten. Valid until the next
  /// one is applied.
  std::optional<std::string_view> remembered(const request_id& id) const;
  /// Whether a request that is not remembered may have been carried out all the same: so much came since,
  /// from its client or from others, that something was forgotten.
  bool may_have_forgotten(const request_id& id) const;
  /// How many clients are remembered.
  std::size_t clients() const { return sessions_.size(); }
  state_machine& inner() const { return *inner_; }

  bool is_read(const command& c) const override { return inner_->is_read(c); }
  std::string apply(const command& c, const occasion& o) override;
  std::string read(const command& c, wall_time now) override { return inner_->read(c, now); }
  bool waits_for_time(const command& c, wall_time now) const override {
    return inner_->waits_for_time(c, now);
  }
  wall_time next_change() const override { return inner_->next_change(); }
  void pass_time(wall_time t) override { inner_->pass_time(t); }
  std::uint32_t known_version() const override { return inner_->known_version(); }
  void use_version(std::uint32_t agreed) override { inner_->use_version(agreed); }
  void begin_saving() override;
  bool save_some(std::string& out, std::size_t bytes) override;
  std::unique_ptr<raft::snapshot_reader> make_reader() const override;
  void install(raft::snapshot_reader& r) override;
  void free_some() override;
  std::uint64_t digest() const override;

 private:
  struct session {
    std::string client;
    remembered_requests requests;
  };
  using session_list = std::list<session>;
  /// Keys point into `session::client`. For lookups only: its iteration order is not deterministic.
  using session_index = std::unordered_map<std::string_view, session_list::iterator>;
  class writer;
  class reader;

  session_list::iterator make_session(std::string_view client);

  std::unique_ptr<state_machine> inner_;
  session_list sessions_; ///< the longest idle first
  session_index index_;
  std::unique_ptr<writer> writer_; ///< null unless the requests are being written down
  session_list replaced_;          ///< by an installed state; freed little by little
};

} // namespace troupe::actors
