#include "server/net/http_server.hpp"

#include "actors/net/descriptors.hpp"
#include "actors/net/same_user.hpp"
#include "server/resp/text.hpp"
#include "server/store/acl/password.hpp"
#include "server/store/text/ascii.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <fmt/format.h>
#include <openssl/evp.h>

#include <array>
#include <optional>
#include <utility>

namespace troupe::net {

namespace {

namespace http = boost::beast::http;
using request = http::request<http::empty_body>;

constexpr std::size_t max_header_bytes = 8 << 10;
/// Covers receiving the request and sending the response.
constexpr std::chrono::seconds http_timeout(30);

/// The page inlines its script and styles, and connects only to this server.
constexpr std::string_view security_headers =
    "Content-Security-Policy: default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; "
    "img-src data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'\r\n"
    "X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\nCache-Control: no-store\r\n";

/// Returns `user:password`, or an empty string if the header is malformed.
std::string decode_basic_authorization(std::string_view header) {
  if (!store::equals_ignore_case(store::take_until(header, ' '), "Basic"))
    return {};
  std::string text(header.size(), '\0');
  const auto size =
      EVP_DecodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                      reinterpret_cast<const unsigned char*>(header.data()), static_cast<int>(header.size()));
  const int padding = header.ends_with("==") ? 2 : header.ends_with('=') ? 1 : 0;
  text.resize(static_cast<std::size_t>(std::max(size - padding, 0)));
  return text;
}

/// The pages expose the same data as INFO, so a user needs the permission to run that command.
constexpr store::command_info info_command("INFO", -1, nullptr, store::command_flag::no_flags, store::no_keys,
                                           "server", "", "", store::acl::dangerous);

std::string_view view(boost::beast::string_view text) { return {text.data(), text.size()}; }

/// Checks the Host header to prevent DNS rebinding, where a web page points its own domain at 127.0.0.1.
bool is_local_host(std::string_view host) {
  return store::equals_ignore_case(host.substr(0, host.find(':')), "localhost") || resp::is_loopback(host);
}

} // namespace

class http_server::http_connection : public std::enable_shared_from_this<http_connection> {
 public:
  http_connection(http_server& server, std::unique_ptr<stream> accepted)
      : server_(server), stream_(std::move(accepted)), deadline_timer_(server.io_) {
    boost::system::error_code error;
    is_loopback_ = resp::is_loopback(format_endpoint(stream_->socket().remote_endpoint(error)));
  }

  void start_request() {
    parser_.emplace();
    parser_->header_limit(max_header_bytes);
    parser_->body_limit(0);
    arm_deadline();
    parse();
  }
  void close() {
    deadline_timer_.cancel();
    stream_->close();
  }

 private:
  void arm_deadline() {
    deadline_timer_.expires_after(http_timeout);
    deadline_timer_.async_wait([self = weak_from_this()](boost::system::error_code cancelled) {
      if (const auto connection = cancelled ? nullptr : self.lock())
        connection->close();
    });
  }

  void parse() {
    boost::beast::error_code parse_error;
    const auto used =
        buffered_ > 0 ? parser_->put(asio::const_buffer(input_.data(), buffered_), parse_error) : 0;
    std::copy(input_.begin() + used, input_.begin() + buffered_, input_.begin());
    buffered_ -= used;
    if (parser_->is_done())
      return handle_request(parser_->get());
    if ((parse_error && parse_error != http::error::need_more) || buffered_ == input_.size())
      return send_error("400 Bad Request", "Malformed HTTP request.");
    stream_->read_some(asio::buffer(input_.data() + buffered_, input_.size() - buffered_),
                       [self = shared_from_this()](boost::system::error_code error, std::size_t bytes) {
                         if (error)
                           return self->close();
                         self->buffered_ += bytes;
                         self->parse();
                       });
  }

  void handle_request(const request& parsed) {
    const auto target = view(parsed.target());
    const auto found = server_.find(std::string(target.substr(0, target.find('?'))));
    const bool is_public = found && found->is_public;
    if (!is_public && is_loopback_ && !is_local_host(view(parsed[http::field::host])))
      return send_error("403 Forbidden", "Invalid Host header: use localhost (DNS rebinding protection).");
    if (!is_public && !is_authorized(parsed))
      return refuse_unauthorized();
    if (parsed.method() != http::verb::get)
      return send_error("405 Method Not Allowed", "Only GET is supported.");
    if (!found)
      return send_error("404 Not Found", "Not found. Available paths: /, /metrics, /livez and /readyz.");
    send_response(found->status, found, parsed.keep_alive());
  }

  /// The server's own Unix user can read its data directory anyway.
  bool is_authorized(const request& parsed) const {
    return server_.accepts(view(parsed[http::field::authorization]), stream_->peer_common_name(),
                           is_loopback_) ||
           (is_loopback_ && check_same_user(stream_->socket()).outcome == user_verdict::kind::same);
  }

  void refuse_unauthorized() {
    const bool lacks_certificate = server_.certificates_.is_required() && !stream_->peer_common_name();
    if (lacks_certificate)
      server_.handshakes_.log_missing_certificate(*stream_);
    send_error("401 Unauthorized", lacks_certificate
                                       ? "A client certificate is required, because tls-auth-clients is yes."
                                       : "Authenticate as a user that may run INFO.");
  }

  void send_error(std::string_view status, std::string_view reason) {
    send_response(
        status, std::make_shared<document>(document{"text/plain; charset=utf-8", std::string(reason) + '\n'}),
        false);
  }

  void send_response(std::string_view status, const document_ptr& content, bool keep_alive) {
    header_ = fmt::format("HTTP/1.1 {}\r\nContent-Type: {}\r\nContent-Length: {}\r\n{}{}{}\r\n", status,
                          content->content_type, content->body.size(), security_headers,
                          status.starts_with("401") ? "WWW-Authenticate: Basic realm=\"Troupe\"\r\n" : "",
                          keep_alive ? "" : "Connection: close\r\n");
    stream_->write_all(asio::buffer(header_), [content, keep_alive, self = shared_from_this()](
                                                  boost::system::error_code error, std::size_t) {
      error ? self->close() : self->send_body(content, keep_alive);
    });
  }
  void send_body(const document_ptr& content, bool keep_alive) {
    stream_->write_all(asio::buffer(content->body), [content, keep_alive, self = shared_from_this()](
                                                        boost::system::error_code error, std::size_t) {
      error || !keep_alive ? self->close() : self->start_request();
    });
  }

  http_server& server_;
  std::unique_ptr<stream> stream_;
  bool is_loopback_ = false;
  std::optional<http::request_parser<http::empty_body>> parser_;
  std::array<char, max_header_bytes> input_;
  std::size_t buffered_ = 0; ///< unparsed bytes in `input_`
  std::string header_;
  asio::steady_timer deadline_timer_;
};

http_server::http_server(asio::ssl::context* tls, resp::certificate_policy certificates,
                         pending_handshakes::logger warn)
    : tls_(tls), certificates_(certificates), handshakes_(std::move(warn)), thread_([this] { io_.run(); }) {}

http_server::~http_server() {
  io_.stop();
  thread_.join();
}

void http_server::listen(const std::string& address, std::uint16_t port) {
  listeners_.push_back(std::make_unique<listener>(
      io_, address, port, [this](asio::ip::tcp::socket socket) { on_accept(std::move(socket)); }));
}

void http_server::on_accept(asio::ip::tcp::socket socket) {
  if (tls_ == nullptr)
    return add_connection(make_plain_stream(std::move(socket)));
  while (handshakes_.size() >= max_unauthenticated(socket))
    handshakes_.evict_oldest();
  handshakes_.start(std::move(socket), *tls_,
                    [this](std::unique_ptr<stream> accepted) { add_connection(std::move(accepted)); });
}

/// At the connection limit, closes the oldest connection, so that idle ones cannot lock out new requests.
void http_server::add_connection(std::unique_ptr<stream> accepted) {
  connections_.remove_if([](const auto& weak) { return weak.expired(); });
  while (connections_.size() >= max_unauthenticated(accepted->socket())) {
    if (const auto oldest = connections_.front().lock())
      oldest->close();
    connections_.pop_front();
  }
  const auto connection = std::make_shared<http_connection>(*this, std::move(accepted));
  connections_.push_back(connection);
  connection->start_request();
}

void http_server::publish(const std::string& path, std::string_view content_type, std::string body) {
  auto content = std::make_shared<document>(document{std::string(content_type), std::move(body)});
  const std::lock_guard lock(mutex_);
  documents_[path] = std::move(content);
}

void http_server::publish_probe(const std::string& path, const std::string& failure) {
  auto content = std::make_shared<document>(
      document{"text/plain; charset=utf-8", failure.empty() ? "ok\n" : failure + '\n',
               failure.empty() ? "200 OK" : "503 Service Unavailable", true});
  const std::lock_guard lock(mutex_);
  documents_[path] = std::move(content);
}

void http_server::set_users(store::user_table_ptr users) {
  const std::lock_guard lock(mutex_);
  users_ = std::move(users);
}

bool http_server::accepts(std::string_view authorization, const std::optional<std::string>& certificate_name,
                          bool is_local) {
  if (!certificate_name && certificates_.is_required())
    return false;
  const auto credentials = decode_basic_authorization(authorization);
  std::string_view password = credentials;
  const auto name = store::take_until(password, ':');
  const auto hash = store::hash_password(password);
  const std::lock_guard lock(mutex_);
  const auto may_run_info = [](const store::user_ptr& user) {
    return user && user->is_enabled &&
           !check_permission(*user, info_command, std::span(&info_command.name, 1));
  };
  if (const auto& usual = users_->default_user();
      (is_local || certificate_name) && usual->has_nopass && may_run_info(usual))
    return true;
  const auto certified = certificate_name ? certificates_.user_of(*certificate_name) : "";
  if (!certified.empty() && may_run_info(users_->find(certified)))
    return true;
  const auto& user = users_->find(name);
  return !credentials.empty() && may_run_info(user) && has_password(*user, hash);
}

http_server::document_ptr http_server::find(const std::string& path) {
  const std::lock_guard lock(mutex_);
  const auto found = documents_.find(path);
  return found == documents_.end() ? nullptr : found->second;
}

} // namespace troupe::net
