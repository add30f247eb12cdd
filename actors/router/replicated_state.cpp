#include "actors/router/replicated_state.hpp"

#include <algorithm>
#include <utility>

namespace troupe::actors {

std::string replicated_state::carry_out(const raft::entry& e, bool needs_reply) {
  if (const auto* request = std::get_if<client_request>(&e.payload))
    return machine_->apply(request->command, {e.index, e.term, e.time, request->id, needs_reply});
  machine_->pass_time(e.time);
  return {};
}

std::string replicated_state::apply(const raft::entry& e, bool needs_reply) {
  auto answer = carry_out(e, needs_reply);
  machine_->free_some();
  applied_ = e.index;
  applied_term_ = e.term;
  applied_bytes_ += raft::encoded_bytes(e.payload);
  return answer;
}

std::optional<std::string> replicated_state::install(const install_snapshot& s) {
  auto reader = s.read;
  if (!reader) { // loaded from disk
    reader = machine_->make_reader();
    if (auto fault = reader->read(s.snapshot->data, true))
      return fault;
    // Checksum the snapshot, so that a node that stopped on a mismatch detects it again after a restart.
    digest sum;
    sum.add_piece(s.snapshot->data);
    compared_ = {machine_->known_version(), s.snapshot->last_index, sum.value()};
  }
  machine_->install(*reader);
  saving_.reset();
  applied_ = s.snapshot->last_index;
  applied_term_ = s.snapshot->last_term;
  saved_up_to_ = applied_;
  applied_bytes_ = 0;
  saved_bytes_ = s.snapshot->data.size();
  return std::nullopt;
}

bool replicated_state::begin_saving_when_due() {
  if (options_.snapshot_after_bytes == 0 || saving_ ||
      applied_bytes_ < std::max(options_.snapshot_after_bytes, saved_bytes_ / 4))
    return false;
  begin_saving();
  return true;
}

void replicated_state::begin_comparing() {
  begin_saving();
  saving_->sum.emplace();
}

void replicated_state::begin_saving() {
  const auto keep_bytes = options_.snapshot_after_bytes / 4;
  const auto entries = applied_ - std::exchange(saved_up_to_, applied_);
  auto& s = saving_.emplace();
  s.last_index = applied_;
  s.keep_entries = applied_bytes_ == 0 ? 0 : entries * keep_bytes / applied_bytes_;
  s.text.reserve(saved_bytes_ + std::exchange(applied_bytes_, 0));
  machine_->begin_saving();
}

std::optional<state_saved> replicated_state::save_some() {
  if (!saving_)
    return std::nullopt;
  const auto before = saving_->text.size();
  const bool is_all = machine_->save_some(saving_->text, options_.save_at_once_bytes);
  if (saving_->sum)
    saving_->sum->add_piece(std::string_view(saving_->text).substr(before));
  if (!is_all)
    return std::nullopt;
  if (saving_->sum)
    compared_ = {machine_->known_version(), saving_->last_index, saving_->sum->value()};
  saved_bytes_ = saving_->text.size();
  state_saved saved{saving_->last_index, std::move(saving_->text), saving_->keep_entries};
  saving_.reset();
  return saved;
}

} // namespace troupe::actors
