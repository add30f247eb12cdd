#include "store/keyspace.hpp"

#include "protocol/digest.hpp"
#include "store/commands.hpp"
#include "store/loader.hpp"
#include "store/numbers.hpp"

#include <algorithm>
#include <utility>

namespace troupe::kv {

namespace {

/// Elements freed per command, so that the lazy-free queue keeps up with writes, and per `lazy_free_step`.
constexpr std::size_t freed_by_command = 64;
constexpr std::size_t freed_at_once = 4096;
/// The checksum is computed over the snapshot encoding, in chunks of this size.
constexpr std::size_t digest_piece = 64 << 10;

/// A command with its `.in` prefix resolved to a database index.
struct addressed {
  const command_info* row; ///< null for an unknown command
  std::size_t database;
  word_span words;

  explicit addressed(word_span all) : row(find_command(all)), database(0), words(all) {
    if (!row || row->name != ".IN" || all.size() < 3)
      return;
    const auto n = parse_integer(all[1]);
    database = n && *n >= 0 && *n < std::int64_t{databases::count} ? static_cast<std::size_t>(*n) : 0;
    words = all.subspan(2);
    row = find_command(words);
  }
};

} // namespace

bool keyspace::is_read(const troupe::command& c) const {
  const auto words = c.words();
  const addressed inner(words);
  return inner.row && inner.row->access == access::reads;
}

std::string keyspace::apply(const troupe::command& c, const occasion& o) {
  pass_time(o.time);
  all_.seed = o.index.value;
  all_.stream = o.term.value;
  return execute(c, true, o.needs_reply);
}

std::string keyspace::execute(const troupe::command& request, bool may_write, bool needs_reply) {
  all_.replicated.reset(all_.limits);
  all_.local.reset(all_.limits);
  reply out;
  if (!needs_reply)
    out.discard();
  else if (all_.around.listener)
    out.set_limit(all_.around.listener->max_reply_bytes());
  carry_out(all_, 0, request.words(), may_write, out);
  return needs_reply ? out.take() : "_\r\n";
}

std::string keyspace::read(const troupe::command& c, wall_time now) {
  const auto stamped = std::exchange(all_.around.now, std::max(all_.around.now, now));
  all_.seed = ++reads_;
  auto answer = execute(c, false, true);
  all_.around.now = stamped;
  return answer;
}

bool keyspace::waits_for_time(const troupe::command& c, wall_time now) const {
  const auto words = c.words();
  const addressed inner(words);
  const auto& database = all_.all[inner.database];
  if (!inner.row || !complaint(inner.row, inner.words).empty() || database.next_ending() > now)
    return false;
  const auto keys = keys_of(*inner.row, inner.words);
  // A command without keys, such as DBSIZE, depends on all keys.
  return keys.empty() || std::any_of(keys.begin(), keys.end(), [&](std::size_t n) {
           const auto* const i = database.find(inner.words[n]);
           return i && i->ends <= now;
         });
}

wall_time keyspace::next_change() const {
  auto next = end_of_time;
  for (const auto& database : all_.all)
    next = std::min(next, database.next_ending());
  return next;
}

void keyspace::pass_time(wall_time now) {
  if (now <= all_.around.now) // the common case: no further keys have expired
    return all_.around.discarded.free_some(freed_by_command);
  all_.around.now = now;
  free_elements(freed_by_command);
}

void keyspace::begin_saving() {
  give_up_saving();
  saver_ = std::make_unique<saver>(all_);
}

void keyspace::give_up_saving() {
  if (saver_)
    saver_->discard(all_.around.discarded);
  saver_.reset();
}

bool keyspace::save_some(std::string& out, std::size_t bytes) {
  if (!saver_->go_on(out, bytes))
    return false;
  give_up_saving();
  return true;
}

std::unique_ptr<raft::snapshot_reader> keyspace::make_reader() const { return std::make_unique<loader>(); }

void keyspace::install(raft::snapshot_reader& r) {
  give_up_saving();
  auto& read = static_cast<loader&>(r).result();
  all_.around.now = read.around.now;
  all_.around.last_version = read.around.last_version;
  all_.around.first_ending = read.around.first_ending;
  all_.around.watches = std::move(read.around.watches);
  all_.scripts = std::move(read.scripts);
  all_.libraries = std::move(read.libraries);
  all_.limits = read.limits;
  for (std::size_t n = 0; n < databases::count; ++n) {
    all_.all[n].clear();
    all_.all[n].swap(read.all[n]);
  }
  if (all_.around.listener)
    all_.around.listener->all_changed();
}

void keyspace::free_some() { free_elements(freed_at_once); }

void keyspace::free_elements(std::size_t most) {
  if (all_.around.first_ending <= all_.around.now) {
    all_.around.first_ending = end_of_time;
    for (auto& database : all_.all)
      all_.around.first_ending = std::min(all_.around.first_ending, database.remove_due(most));
  }
  all_.around.discarded.free_some(most);
}

std::uint64_t keyspace::digest() const {
  troupe::digest sum;
  saver writer(all_);
  std::string piece;
  for (bool is_all = false; !is_all;) {
    piece.clear();
    is_all = writer.go_on(piece, digest_piece);
    sum.add(piece);
  }
  return sum.value();
}

holding keyspace::held_by(std::size_t database, std::string_view key) const {
  const auto* const i = all_.all[database].find(key);
  return i ? holding{type_name(i->value), elements_of(i->value), i->version} : holding();
}

std::size_t keyspace::used_bytes() const {
  std::size_t sum = all_.scripts.used_bytes() + all_.libraries.used_bytes();
  for (const auto& database : all_.all)
    sum += database.used_bytes();
  return sum;
}

} // namespace troupe::kv
