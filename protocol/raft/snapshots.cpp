// Log compaction and InstallSnapshot (section 7).

#include "protocol/escaped.hpp"
#include "protocol/invariant.hpp"
#include "protocol/raft/core.hpp"

namespace troupe::raft {

namespace {

/// The size of the longest chunk at `offset` that fits in `budget` bytes after JSON escaping, and ends on a
/// UTF-8 character boundary.
std::size_t text_piece_size(const std::string& text, std::size_t offset, std::size_t wanted) {
  auto end = offset;
  while (end < text.size() && escaped_bytes(text[end]) <= wanted)
    wanted -= escaped_bytes(text[end++]);
  while (end < text.size() && end > offset && (static_cast<unsigned char>(text[end]) & 0xC0U) == 0x80U)
    --end;
  return end - offset;
}

} // namespace

void core::take(compact& in) {
  const auto term = log_.term_at(in.last_index);
  const auto known = snapshot_ ? snapshot_->last_index : log_index{};
  if (in.last_index > commit_ || in.last_index <= known || !term)
    return refuse(fmt::format("cannot compact log [{}, {}] with commit index {} to index {}",
                              log_.first_index().value, log_.last_index().value, commit_.value,
                              in.last_index.value));
  while (configurations_.size() > 1 && configurations_[1].first <= in.last_index)
    configurations_.erase(configurations_.begin());
  configurations_.front().first = in.last_index;
  snapshot_ = std::make_shared<snapshot>(
      snapshot{in.last_index, *term, configurations_.front().second, std::move(in.data)});
  log_.compact(cut_for(in));
  out_.write.snapshot = snapshot_;
}

/// The highest index that every reachable follower has, or is receiving in a snapshot.
log_index core::wanted_by_followers() const {
  auto least = log_.last_index();
  if (const auto* l = as_leader())
    for (const auto& p : l->followers)
      if (!is_silent(p))
        least = std::min(least, p.installing ? p.installing->last_index : p.match);
  return least;
}

/// Keeps some entries that the snapshot covers, so that slightly lagging followers need no snapshot. This
/// affects only the in-memory log.
log_index core::cut_for(const compact& in) const {
  const auto before = [&](std::uint64_t entries) {
    return log_index{in.last_index.value - std::min(in.last_index.value, entries)};
  };
  const auto wanted = std::max(wanted_by_followers(), before(in.keep_entries * compact::kept_for_followers));
  return std::max(log_.base_index(), std::min(wanted, before(in.keep_entries)));
}

// ---- sending

/// Sends the next chunk. The follower gets no entries until the snapshot is installed. Switches to the latest
/// snapshot if no chunk has been acknowledged yet.
void core::send_snapshot(progress& p) {
  auto& l = leading();
  if (!p.installing || p.installing_offset == 0) {
    require(snapshot_ != nullptr, "entry {} is compacted, but there is no snapshot", p.next.value);
    if (p.installing != snapshot_) // ignore responses for the previous snapshot
      p.forget_flights();
    p.installing = snapshot_;
    p.installing_offset = 0;
    p.catch_up_to = log_.last_index();
  }
  const auto& s = *p.installing;
  // While a chunk is in flight, an empty one serves as the heartbeat: copies would congest a slow link.
  const auto max_bytes = options_.reliable_transport && p.flight_bytes > 0 ? 0 : options_.largest_piece();
  const auto size = options_.snapshots_are_text ? text_piece_size(s.data, p.installing_offset, max_bytes)
                                                : std::min(s.data.size() - p.installing_offset, max_bytes);
  // Installing the snapshot would hide a rollback, so an empty append first checks the match index. That
  // entry may be compacted, but its term is known if this leader created it.
  if (options_.reliable_transport && p.installing_offset == 0 && size > 0 && p.match >= l.term_start) {
    p.sent({.sequence = l.next_sequence, .sent_at = now_, .previous_index = p.match, .sure = true}, options_);
    send_as_leader(p.id, append_request{hard_.term, l.next_sequence, p.match, hard_.term, commit_, {}});
    ++l.next_sequence;
  }
  snapshot_piece m{hard_.term,
                   l.next_sequence,
                   s.last_index,
                   s.last_term,
                   s.configuration.voters,
                   s.configuration.learners,
                   p.installing_offset,
                   s.data.substr(p.installing_offset, size),
                   p.installing_offset + size == s.data.size()};
  p.next_piece_at = never;
  p.sent({l.next_sequence, now_, {}, size}, options_);
  ++l.next_sequence;
  send_as_leader(p.id, std::move(m));
}

void core::on(replica_id from, snapshot_reply& m) {
  if (!observe_term(m.term))
    return;
  auto* p = follower_of_mine(from);
  if (!p)
    return;
  const bool current = p->answer(m.sequence, now_).has_value();
  if (!current || !p->installing)
    return;
  if (m.match >= p->installing->last_index) {
    p->raise_match(p->installing->last_index);
    p->next = p->match + 1;
    p->installing = nullptr;
    return;
  }
  if (m.next_offset > p->installing->data.size())
    return refuse("follower requested an offset past the end of the snapshot");
  if (m.next_offset == p->installing_offset) // response to a duplicate; the requested chunk is in flight
    return;
  const auto sent = m.next_offset - std::min(m.next_offset, p->installing_offset);
  p->installing_offset = m.next_offset;
  if (options_.snapshot_rate == 0)
    return send_snapshot(*p);
  p->next_piece_at = p->last_sent + duration(std::chrono::seconds(1)) * sent / options_.snapshot_rate;
}

// ---- receiving

void core::on(replica_id from, snapshot_piece& m) {
  if (!accept_leader(from, m.term, m.sequence))
    return tell_of_newer_term(from, m.term);
  // A log with the snapshot's last entry also has all earlier ones, and must not be truncated by a delayed
  // snapshot.
  const bool held = m.last_index <= commit_ || log_.term_at(m.last_index) == m.last_term;
  if (held) {
    arriving_.reset();
    auto& role = std::get<follower>(role_);
    role.verified = std::max(role.verified, m.last_index);
    commit_up_to(m.last_index, false);
    return reply(from, snapshot_reply{hard_.term, m.sequence, 0, m.last_index});
  }
  // Never mix chunks from different leaders, which may serialize the same state differently.
  if (!arriving_ || arriving_->sender_term != m.term || arriving_->last_index != m.last_index)
    arriving_ = arriving_snapshot{
        m.term, m.last_index, {}, options_.make_snapshot_reader ? options_.make_snapshot_reader() : nullptr};
  const bool expected = m.offset == arriving_->data.size();
  if (expected && arriving_->data.size() + m.data.size() > options_.max_snapshot_bytes) {
    arriving_.reset();
    return refuse(fmt::format("snapshot exceeds {} bytes", options_.max_snapshot_bytes));
  }
  if (expected)
    arriving_->data.append(m.data);
  if (expected && arriving_->reader)
    if (const auto fault = arriving_->reader->read(arriving_->data.text(), m.done)) {
      arriving_.reset();
      return refuse(fmt::format("invalid snapshot: {}", *fault));
    }
  if (!expected || !m.done)
    return reply(from, snapshot_reply{hard_.term, m.sequence, arriving_->data.size(), {}});
  install(m);
  reply(from, snapshot_reply{hard_.term, m.sequence, 0, m.last_index});
}

void core::install(const snapshot_piece& m) {
  snapshot_ = std::make_shared<snapshot>(
      snapshot{m.last_index, m.last_term, {m.voters, m.learners}, arriving_->data.take()});
  if (arriving_->reader)
    last_timestamp_ = std::max(last_timestamp_, arriving_->reader->time());
  out_.install_read = std::move(arriving_->reader);
  arriving_.reset();
  log_.reset(m.last_index, m.last_term);
  configurations_ = {{m.last_index, snapshot_->configuration}};
  commit_ = m.last_index;
  stored_ = m.last_index;
  std::get<follower>(role_).verified = m.last_index;
  out_.write.snapshot = snapshot_;
  out_.install = snapshot_;
  out_.committed.clear(); // the snapshot covers any recovered entries emitted by the first step
}

} // namespace troupe::raft
