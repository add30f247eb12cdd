#include "actors/router/remembered_requests.hpp"

namespace troupe::actors {

const remembered_requests::answered* remembered_requests::find(std::string_view mid) const {
  const auto found = index_.find(mid);
  return found == index_.end() ? nullptr : found->second;
}

remembered_requests::answered& remembered_requests::add(std::string_view mid) {
  if (is_full()) {
    index_.erase(queue_.front().mid.view());
    queue_.pop_front();
  }
  auto& request = queue_.emplace_back(mid);
  index_.emplace(request.mid.view(), &request);
  return request;
}

} // namespace troupe::actors
