#include "server/replication/read_queue.hpp"

#include <utility>

namespace troupe::replication {

void read_queue::add(pending_request request, instant now) {
  ++reads_per_client_[client_of(request.from)];
  waiting_.push_back({std::move(request), now});
}

std::vector<const pending_request*> read_queue::requests() const {
  std::vector<const pending_request*> all;
  const auto add_all = [&](const list& reads) {
    for (const auto& pending : reads)
      all.push_back(&pending.request);
  };
  add_all(ready_);
  for (const auto& batch : confirmed_)
    add_all(batch.reads);
  add_all(requested_);
  add_all(waiting_);
  return all;
}

std::optional<std::uint64_t> read_queue::start_request() {
  if (waiting_.empty() || !requested_.empty())
    return std::nullopt;
  requested_.swap(waiting_);
  return ++last_request_id_;
}

std::optional<std::uint64_t> read_queue::pending_id() const {
  return requested_.empty() ? std::nullopt : std::optional(last_request_id_);
}

void read_queue::abandon_request() { waiting_.splice(waiting_.begin(), requested_); }

void read_queue::on_read_index(std::uint64_t id, log_index read_index) {
  if (id != last_request_id_ || requested_.empty())
    return;
  confirmed_.push_back({read_index, {}});
  confirmed_.back().reads.swap(requested_);
}

void read_queue::serve(log_index applied, const std::function<bool(read&)>& try_serve) {
  while (!confirmed_.empty() && confirmed_.front().read_index <= applied) {
    ready_.splice(ready_.end(), confirmed_.front().reads);
    confirmed_.pop_front();
  }
  for (auto it = ready_.begin(); it != ready_.end();) {
    if (try_serve(*it)) {
      untrack(it->request);
      it = ready_.erase(it);
    } else {
      ++it;
    }
  }
}

std::vector<pending_request> read_queue::take_if(const std::function<bool(const read&)>& predicate) {
  std::vector<pending_request> taken;
  const auto take_from = [&](list& reads) {
    for (auto it = reads.begin(); it != reads.end();) {
      if (!predicate(*it)) {
        ++it;
        continue;
      }
      untrack(it->request);
      taken.push_back(std::move(it->request));
      it = reads.erase(it);
    }
  };
  take_from(ready_);
  for (auto& batch : confirmed_)
    take_from(batch.reads);
  take_from(requested_);
  take_from(waiting_);
  return taken;
}

std::vector<pending_request> read_queue::take_for_client(std::uint64_t client) {
  if (!reads_per_client_.contains(client))
    return {};
  return take_if([&](const read& pending) { return client_of(pending.request.from) == client; });
}

std::vector<pending_request> read_queue::take_timed_out(instant before) {
  return take_if([&](const read& pending) { return pending.arrived_at < before; });
}

void read_queue::untrack(const pending_request& request) {
  const auto found = reads_per_client_.find(client_of(request.from));
  if (--found->second == 0)
    reads_per_client_.erase(found);
}

} // namespace troupe::replication
