#include "actors/network/http/http_port.hpp"

#include "actors/network/background.hpp"
#include "actors/network/redis/server.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <array>
#include <optional>
#include <utility>

namespace troupe::net {

namespace {

namespace http = boost::beast::http;
using request = http::request<http::empty_body>;

constexpr std::size_t most_visitors = 32;
constexpr std::size_t most_head_bytes = 8 << 10;
/// Covers receiving the request and sending the response.
constexpr std::chrono::seconds patience(30);

/// The page inlines its script and styles, and connects only to this server.
constexpr std::string_view rules_for_browsers =
    "Content-Security-Policy: default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; "
    "img-src data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'\r\n"
    "X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\nCache-Control: no-store\r\n";

std::string basic_authorization(const std::string& password) {
  const auto text = "default:" + password;
  std::string encoded(4 * (text.size() / 3 + 1) + 1, '\0');
  const auto size =
      EVP_EncodeBlock(reinterpret_cast<unsigned char*>(encoded.data()),
                      reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()));
  encoded.resize(static_cast<std::size_t>(size));
  return "Basic " + encoded;
}

std::string_view view(boost::beast::string_view text) { return {text.data(), text.size()}; }

/// Checks the Host header to prevent DNS rebinding, where a web page points its own domain at 127.0.0.1.
bool is_called_by_own_name(std::string_view host) {
  return host.substr(0, host.find(':')) == "localhost" || redis::is_loopback(host);
}

} // namespace

class http_port::visitor : public std::enable_shared_from_this<visitor> {
 public:
  visitor(http_port& port, std::unique_ptr<stream> s)
      : port_(port), stream_(std::move(s)), patience_(port.io_) {
    boost::system::error_code gone;
    is_from_here_ = redis::is_loopback(text_of(stream_->socket().remote_endpoint(gone)));
  }

  void begin() {
    parser_.emplace();
    parser_->header_limit(most_head_bytes);
    parser_->body_limit(0);
    wait();
    parse();
  }
  void close() {
    patience_.cancel();
    stream_->close();
  }

 private:
  void wait() {
    patience_.expires_after(patience);
    patience_.async_wait([me = weak_from_this()](boost::system::error_code cancelled) {
      if (const auto there = cancelled ? nullptr : me.lock())
        there->close();
    });
  }

  void parse() {
    boost::beast::error_code wrong;
    const auto used = kept_ > 0 ? parser_->put(asio::const_buffer(input_.data(), kept_), wrong) : 0;
    std::copy(input_.begin() + used, input_.begin() + kept_, input_.begin());
    kept_ -= used;
    if (parser_->is_done())
      return answer(parser_->get());
    if ((wrong && wrong != http::error::need_more) || kept_ == input_.size())
      return refuse("400 Bad Request", "Malformed HTTP request.");
    stream_->read_some(asio::buffer(input_.data() + kept_, input_.size() - kept_),
                       [me = shared_from_this()](boost::system::error_code error, std::size_t bytes) {
                         if (error)
                           return me->close();
                         me->kept_ += bytes;
                         me->parse();
                       });
  }

  void answer(const request& r) {
    if (is_from_here_ && !is_called_by_own_name(view(r[http::field::host])))
      return refuse("403 Forbidden", "Invalid Host header: use localhost (DNS rebinding protection).");
    if (!is_from_here_ && !is_trusted(r))
      return refuse("401 Unauthorized", "Authenticate as user default, or present a client certificate.");
    if (r.method() != http::verb::get)
      return refuse("405 Method Not Allowed", "Only GET is supported.");
    const auto target = view(r.target());
    const auto found = port_.find(std::string(target.substr(0, target.find('?'))));
    if (!found)
      return refuse("404 Not Found", "Not found. Available paths: / and /metrics.");
    say("200 OK", found, r.keep_alive());
  }

  bool is_trusted(const request& r) const {
    const auto said = view(r[http::field::authorization]);
    const auto& expected = port_.authorization_;
    return stream_->certified_name() || (!expected.empty() && said.size() == expected.size() &&
                                         CRYPTO_memcmp(said.data(), expected.data(), expected.size()) == 0);
  }

  void refuse(std::string_view status, std::string_view why) {
    say(status, std::make_shared<document>(document{"text/plain; charset=utf-8", std::string(why) + '\n'}),
        false);
  }

  void say(std::string_view status, const document_ptr& d, bool goes_on) {
    head_ = fmt::format("HTTP/1.1 {}\r\nContent-Type: {}\r\nContent-Length: {}\r\n{}{}{}\r\n", status,
                        d->type, d->text.size(), rules_for_browsers,
                        status.starts_with("401") ? "WWW-Authenticate: Basic realm=\"Troupe\"\r\n" : "",
                        goes_on ? "" : "Connection: close\r\n");
    stream_->write_all(asio::buffer(head_),
                       [d, goes_on, me = shared_from_this()](boost::system::error_code error, std::size_t) {
                         error ? me->close() : me->say_rest(d, goes_on);
                       });
  }
  void say_rest(const document_ptr& d, bool goes_on) {
    stream_->write_all(asio::buffer(d->text),
                       [d, goes_on, me = shared_from_this()](boost::system::error_code error, std::size_t) {
                         error || !goes_on ? me->close() : me->begin();
                       });
  }

  http_port& port_;
  std::unique_ptr<stream> stream_;
  bool is_from_here_ = false;
  std::optional<http::request_parser<http::empty_body>> parser_;
  std::array<char, most_head_bytes> input_;
  std::size_t kept_ = 0; ///< unparsed bytes in `input_`
  std::string head_;
  asio::steady_timer patience_;
};

http_port::http_port(asio::ssl::context* tls, const std::string& password)
    : tls_(tls), authorization_(password.empty() ? "" : basic_authorization(password)),
      thread_([this] { run(); }) {}

http_port::~http_port() {
  io_.stop();
  thread_.join();
}

void http_port::run() {
  give_way();
  io_.run();
}

void http_port::listen(const std::string& address, std::uint16_t port) {
  doors_.push_back(std::make_unique<door>(
      io_, address, port, [this](asio::ip::tcp::socket socket) { take_in(std::move(socket)); }));
}

void http_port::take_in(asio::ip::tcp::socket socket) {
  if (tls_ == nullptr)
    return add(in_the_clear(std::move(socket)));
  if (newcomers_.size() == most_visitors)
    newcomers_.cut_off_oldest();
  newcomers_.take_in(std::move(socket), *tls_, [this](std::unique_ptr<stream> s) { add(std::move(s)); });
}

/// At the connection limit, closes the oldest connection, so that idle ones cannot lock out new requests.
void http_port::add(std::unique_ptr<stream> s) {
  visitors_.remove_if([](const auto& v) { return v.expired(); });
  if (visitors_.size() == most_visitors) {
    if (const auto first = visitors_.front().lock())
      first->close();
    visitors_.pop_front();
  }
  const auto newcomer = std::make_shared<visitor>(*this, std::move(s));
  visitors_.push_back(newcomer);
  newcomer->begin();
}

void http_port::publish(const std::string& path, std::string_view type, std::string text) {
  auto d = std::make_shared<document>(document{std::string(type), std::move(text)});
  const std::lock_guard lock(mutex_);
  documents_[path] = std::move(d);
}

http_port::document_ptr http_port::find(const std::string& path) {
  const std::lock_guard lock(mutex_);
  const auto found = documents_.find(path);
  return found == documents_.end() ? nullptr : found->second;
}

} // namespace troupe::net
