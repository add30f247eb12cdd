#include "server/resp/connection/partial_reply.hpp"

#include "protocol/invariant.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace troupe::resp {

namespace {

/// So short that the limit on replies never replaces it; see `store::reply::set_limit`.
constexpr std::string_view gap_placeholder = "_\r\n";

} // namespace

void add_result(cluster::client_result& sum, cluster::client_result result) {
  sum.count += result.count;
  std::ranges::move(result.lines, std::back_inserter(sum.lines));
  std::ranges::move(result.acl_log, std::back_inserter(sum.acl_log));
}

void partial_reply::add_gap(store::reply& out, std::size_t position, cluster::client_result local,
                            result_formatter format) {
  bytes_ += sizeof(gap);
  for (const auto& line : local.lines)
    bytes_ += line.text.size();
  for (const auto& entry : local.acl_log)
    bytes_ += sizeof entry + entry.client_info.size() + entry.denial.object.size();
  gaps_.push_back({out.bytes().size(), position, std::move(local), std::move(format)});
  out.append_raw(gap_placeholder);
}

void partial_reply::set_reply(cluster::typed_reply reply) {
  bytes_ += reply.bytes.size();
  incomplete_ = std::move(reply.bytes);
  outcome_ = std::move(reply.outcome);
}

void partial_reply::fill(cluster::client_result remote, std::size_t max_bytes) {
  require(is_waiting(), "a result has arrived for a reply without a gap");
  auto next = std::move(gaps_[filled_++]);
  complete_.append(incomplete_, copied_, next.offset - copied_);
  copied_ = next.offset + gap_placeholder.size();
  add_result(next.local, std::move(remote));
  store::reply out;
  out.set_limit(max_bytes - std::min(max_bytes, complete_.size()));
  out.begin_command();
  next.format(out, next.local);
  out.end_command(0);
  complete_ += out.bytes();
  bytes_ += out.bytes().size();
  if (auto failure = out.failure_at(0)) {
    if (auto* const executed = std::get_if<cluster::outcomes::transaction_executed>(&outcome_))
      executed->failures.emplace(next.position, std::move(*failure));
    else
      outcome_ = std::move(*failure);
  }
}

cluster::typed_reply partial_reply::take() {
  require(!is_waiting(), "the reply still has a gap");
  auto done = std::exchange(*this, {});
  return {std::move(done.complete_.append(done.incomplete_, done.copied_)), std::move(done.outcome_)};
}

} // namespace troupe::resp
