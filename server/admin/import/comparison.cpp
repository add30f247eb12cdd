#include "server/admin/import/comparison.hpp"

#include "app/command_line.hpp"
#include "app/print.hpp"
#include "protocol/stable_hasher.hpp"
#include "server/resp/text.hpp"
#include "server/store/commands/hyperloglogs.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <map>

namespace troupe::admin {

namespace {

constexpr std::int64_t never_ms = INT64_MAX;
constexpr std::int64_t max_clock_skew_ms = 5'000;
/// `scan_snapshot` computes expiry times from TTLs.
constexpr std::int64_t expiry_tolerance_ms = 1'000;
constexpr std::size_t max_differences_shown = 100;

/// Times are Unix times, or `never_ms`.
struct key_digest {
  std::string_view type;
  /// Excludes expired fields, the times of deliveries and consumers, and the encoding of a HyperLogLog.
  std::uint64_t value = 0;
  std::uint64_t field_expiries = 0;
  std::uint64_t stream_counters = 0; ///< see snapshot::has_stream_counters
  std::int64_t expires_at_ms = never_ms;
  std::int64_t vanishes_at_ms = never_ms; ///< earlier if all fields of a hash expire earlier
};

template <class... Parts>
std::uint64_t hash_of(const Parts&... parts) {
  stable_hasher hasher;
  (hasher.add(parts), ...);
  return hasher.value();
}

std::uint64_t as_bits(std::int64_t number) { return static_cast<std::uint64_t>(number); }

/// Fills in the parts of a digest that depend on the type. Unordered elements are summed.
struct value_digester {
  key_digest& digest;
  std::int64_t horizon_ms;

  void operator()(const store::byte_string& bytes) const {
    stable_hasher hasher;
    if (const auto canonical = store::canonical_hyperloglog(bytes))
      hasher.add_chunk(*canonical);
    else
      bytes.for_each_piece(0, bytes.size(), [&](std::string_view piece) { hasher.add_chunk(piece); });
    digest.value = hasher.value();
  }
  void operator()(const store::list& elements) const {
    stable_hasher hasher;
    for (const auto element : elements)
      hasher.add(element);
    digest.value = hasher.value();
  }
  void operator()(const store::set& members) const {
    members.for_each([this](std::string_view member) { digest.value += hash_of(member); });
  }
  void operator()(const store::sorted_set& members) const {
    members.for_each([this](const store::scored_member& element) {
      // Some encodings turn -0 into 0.
      digest.value += hash_of(element.member, std::bit_cast<std::uint64_t>(element.score + 0.0));
    });
  }
  void operator()(const store::hash& fields) const {
    std::int64_t last_expiry_ms = 0;
    fields.for_each([&](const store::hash::entry& entry) {
      const auto expiry_ms = entry.expires_at == max_wall_time ? never_ms : entry.expires_at.ms;
      last_expiry_ms = std::max(last_expiry_ms, expiry_ms);
      if (expiry_ms > horizon_ms)
        digest.value += hash_of(entry.field, entry.value);
      if (expiry_ms > horizon_ms && expiry_ms != never_ms)
        digest.field_expiries += hash_of(entry.field, as_bits(expiry_ms));
    });
    digest.vanishes_at_ms = std::min(digest.vanishes_at_ms, last_expiry_ms);
  }
  void operator()(const store::stream& stream) const {
    stable_hasher hasher;
    for (std::size_t rank = 0; rank < stream.entries().size(); ++rank) {
      auto entry = stream.entries().at(rank);
      hasher.add(hash_of(entry.id.ms, entry.id.sequence));
      while (!entry.fields.empty())
        hasher.add(entry.fields.next());
    }
    digest.value = hash_of(hasher.value(), stream.last_id.ms, stream.last_id.sequence);
    digest.stream_counters =
        hash_of(stream.entries_added, stream.max_deleted_id.ms, stream.max_deleted_id.sequence);
    for (const auto& group : stream.groups()) {
      digest.value += hash_of(group.key.view(), hash_group(group.value));
      digest.stream_counters += hash_of(group.key.view(), as_bits(group.value.entries_read.value_or(-1)));
    }
  }

 private:
  static std::uint64_t hash_group(const store::consumer_group& group) {
    auto sum = hash_of(group.last_id.ms, group.last_id.sequence);
    for (const auto& consumer : group.consumers())
      sum += hash_of(consumer.key.view());
    for (const auto& pending : group.pending())
      sum += hash_of(pending.key.ms, pending.key.sequence, pending.value.consumer.view(),
                     as_bits(pending.value.count));
    return sum;
  }
};

class comparer {
 public:
  comparer(const dataset& first, const dataset& second, extra_data extra, const key_visitor& on_unequal)
      : first_(first), second_(second), extra_(extra), on_unequal_(on_unequal),
        compares_counters_(std::ranges::all_of(first.parts, &snapshot::has_stream_counters) &&
                           std::ranges::all_of(second.parts, &snapshot::has_stream_counters)) {}

  bool run() {
    for (const auto& part : first_.parts)
      read_first(part);
    for (const auto& part : second_.parts)
      read_second(part);
    report_unmatched();
    return print_verdict();
  }

 private:
  void read_first(const snapshot& part) {
    const auto summary = part.read(
        "Comparing",
        [this](const key_record& record) {
          unmatched_keys_.insert_or_assign({record.database, record.key}, digest_of(record));
        },
        [this](const library_record& library) { libraries_.insert(library.code); });
    is_one_shard_ = summary.is_from_cluster && first_.parts.size() == 1;
    report_unreadable(summary, part);
  }
  void read_second(const snapshot& part) {
    auto missing = libraries_;
    const auto summary = part.read(
        "Comparing", [this](const key_record& record) { match(record); },
        [&](const library_record& library) {
          if (missing.erase(library.code) == 0 && extra_ == extra_data::differs)
            report(describe_library(library.code), "has this code only in " + part.name);
        });
    report_unreadable(summary, part);
    for (const auto& code : missing)
      report(describe_library(code), second_.parts.size() > 1 ? "is missing in " + part.name
                                                              : "has this code only in " + first_.name);
  }

  key_digest digest_of(const key_record& record) const {
    key_digest digest{store::type_name(record.value)};
    digest.expires_at_ms = digest.vanishes_at_ms = record.expires_at_ms.value_or(never_ms);
    record.value.visit(value_digester{digest, horizon_ms_});
    return digest;
  }

  void match(const key_record& record) {
    const auto digest = digest_of(record);
    const key_name name{record.database, record.key};
    const auto node = unmatched_keys_.extract(name);
    if (!node.empty()) {
      ++matched_keys_;
      if (const auto problem = difference(node.mapped(), digest); !problem.empty())
        report_key(name, problem);
    } else if (extra_ == extra_data::differs && digest.vanishes_at_ms > horizon_ms_) {
      report_key(name, "is only in " + second_.name);
    } else {
      expiring_keys_ += extra_ == extra_data::differs ? 1U : 0U;
      on_unequal_(name);
    }
  }
  void report_unreadable(const snapshot_summary& summary, const snapshot& owner) {
    for (const auto& omitted : summary.omissions)
      if (omitted.loses_data)
        report(omitted.subject, fmt::format("cannot be read in {}: {}", owner.name, omitted.reason));
  }
  void report_unmatched() {
    for (const auto& [name, digest] : unmatched_keys_)
      if (digest.vanishes_at_ms > horizon_ms_)
        report_key(name, "is only in " + first_.name);
      else
        ++expiring_keys_;
  }

  /// Empty if there is none.
  std::string difference(const key_digest& first, const key_digest& second) const {
    if (first.type != second.type)
      return fmt::format("is a {} in {}, and a {} in {}", first.type, first_.name, second.type, second_.name);
    if (first.value != second.value)
      return "has a different value";
    const auto [earlier, later] = std::minmax(first.expires_at_ms, second.expires_at_ms);
    if (as_bits(later) - as_bits(earlier) > as_bits(expiry_tolerance_ms))
      return "has a different TTL";
    if (first.field_expiries != second.field_expiries)
      return "has different field TTLs";
    if (compares_counters_ && first.stream_counters != second.stream_counters)
      return "has a different entries-added, entries-read or max-deleted-entry-id";
    return {};
  }

  void report_key(const key_name& name, const std::string& problem) {
    on_unequal_(name);
    report(describe_key(name.database, name.key), problem);
  }
  void report(const std::string& subject, const std::string& problem) {
    if (++differences_ <= max_differences_shown)
      app::print("{}: {}\n", subject, problem);
  }
  /// Returns whether the sides are known to be equal.
  bool print_verdict() const {
    if (differences_ > max_differences_shown)
      app::print("and {} more\n", differences_ - max_differences_shown);
    if (is_one_shard_)
      app::print("{} has the keys of only one shard. Other shards were not compared.\n", first_.name);
    if (expiring_keys_ > 0)
      app::print("Not compared: {} that only one side has, expired or expiring within {} seconds.\n",
                 app::pluralize(expiring_keys_, "key"), max_clock_skew_ms / 1000);
    const bool lacks_evidence = matched_keys_ == 0 && expiring_keys_ > 0;
    if (differences_ > 0)
      app::print("Verification failed: {}.\n", app::pluralize(differences_, "difference"));
    else if (lacks_evidence)
      app::print("Verification failed: no key is on both sides.\n");
    else if (matched_keys_ > 0)
      app::print("Verified: {} compared, no difference.\n", app::pluralize(matched_keys_, "key"));
    else
      app::print("{} has no key to compare.{}\n", first_.name,
                 libraries_.empty() ? "" : " Its function libraries are on both sides.");
    return differences_ == 0 && !lacks_evidence;
  }

  const dataset& first_;
  const dataset& second_;
  extra_data extra_;
  const key_visitor& on_unequal_;
  bool compares_counters_;
  std::int64_t horizon_ms_ = expiry_horizon_ms();
  std::map<key_name, key_digest> unmatched_keys_; ///< of the first snapshot
  std::set<std::string> libraries_;               ///< the code of those in the first snapshot
  std::uint64_t matched_keys_ = 0;
  std::uint64_t expiring_keys_ = 0; ///< only one side has them, which the expiry may explain
  std::uint64_t differences_ = 0;
  bool is_one_shard_ = false;
};

} // namespace

std::int64_t expiry_horizon_ms() { return unix_now_ms() + max_clock_skew_ms; }

bool compare_snapshots(const dataset& first, const dataset& second, extra_data extra,
                       const key_visitor& on_unequal) {
  return comparer(first, second, extra, on_unequal).run();
}

} // namespace troupe::admin
