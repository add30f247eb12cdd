#include "actors/net/tls.hpp"

#include "actors/net/authorities.hpp"
#include "actors/net/pem_file.hpp"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <memory>

namespace troupe::net {

namespace {

/// Keeps OpenSSL from freeing its global state at exit, when the threads of a node may still use it. Only the
/// first initialization can ask for that, so this precedes the program's global objects.
[[gnu::constructor(101)]] void keep_openssl_at_exit() {
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
}

/// A reload must not wait for a passphrase on the terminal. `is_asked` points to a bool.
int refuse_passphrase(char*, int, int, void* is_asked) {
  *static_cast<bool*>(is_asked) = true;
  return -1;
}

/// Whether OpenSSL has found no PEM block of the kind that it was looking for.
bool is_wrong_format(unsigned long code) {
  const int library = ERR_GET_LIB(code), reason = ERR_GET_REASON(code);
  return code == 0 || library == ERR_LIB_OSSL_DECODER ||
         (library == ERR_LIB_PEM && reason == PEM_R_NO_START_LINE);
}

/// Puts PEM files into a context. OpenSSL's functions for files have no limit, and those of Asio for buffers
/// hide the reason of a failure.
class pem_loader {
 public:
  explicit pem_loader(SSL_CTX* tls) : tls_(tls) {}

  void load_chain(const std::string& path) { load(path, "a certificate", &pem_loader::use_chain); }
  void load_key(const std::string& path) { load(path, "a private key", &pem_loader::use_key); }
  void load_authorities(const std::string& path) { load(path, "CA certificates", &pem_loader::trust); }

 private:
  void load(const std::string& path, std::string_view contents, bool (pem_loader::*use)(BIO*)) {
    const auto text = read_pem_file<tls_error>(path);
    const std::unique_ptr<BIO, decltype(&BIO_free)> pem(
        BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free);
    if (!pem)
      throw std::bad_alloc();
    ERR_clear_error();
    const bool is_loaded = (this->*use)(pem.get());
    const auto code = ERR_get_error();
    ERR_clear_error(); // Asio would report the rest later
    if (!is_loaded)
      throw tls_error(fmt::format("{}: {}", path, describe_failure(code, contents)));
  }

  std::string describe_failure(unsigned long code, std::string_view contents) const {
    if (needs_passphrase_)
      return "a key with a passphrase is not supported";
    if (is_wrong_format(code))
      return fmt::format("expected {} in PEM format, which is text with a -----BEGIN line. Convert DER or "
                         "PKCS #12 with openssl",
                         contents);
    if (ERR_GET_LIB(code) == ERR_LIB_PEM && ERR_GET_REASON(code) == PEM_R_BAD_END_LINE)
      return "a -----END line is missing or damaged. The file may be cut off, or joined from files without a "
             "last newline";
    const char* const reason = ERR_reason_error_string(code);
    return reason != nullptr ? reason : "unknown error";
  }

  bool use_chain(BIO* pem) {
    const auto read = [&](auto* parse) {
      return std::unique_ptr<X509, decltype(&X509_free)>(
          parse(pem, nullptr, refuse_passphrase, &needs_passphrase_), X509_free);
    };
    if (const auto own = read(PEM_read_bio_X509_AUX); !own || SSL_CTX_use_certificate(tls_, own.get()) != 1)
      return false;
    while (const auto issuer = read(PEM_read_bio_X509))
      if (SSL_CTX_ctrl(tls_, SSL_CTRL_CHAIN_CERT, 1, issuer.get()) != 1)
        return false;
    return is_wrong_format(ERR_peek_last_error()); // the end of the file
  }

  bool use_key(BIO* pem) {
    const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
        PEM_read_bio_PrivateKey(pem, nullptr, refuse_passphrase, &needs_passphrase_), EVP_PKEY_free);
    return key && SSL_CTX_use_PrivateKey(tls_, key.get()) == 1;
  }

  bool trust(BIO* pem) {
    char no_passphrase[] = ""; // as in X509_load_cert_crl_file
    auto* const blocks = PEM_X509_INFO_read_bio(pem, nullptr, nullptr, no_passphrase);
    int found = 0, added = 0;
    for (int n = 0; n < sk_X509_INFO_num(blocks); ++n)
      if (X509* const authority = sk_X509_INFO_value(blocks, n)->x509) {
        ++found;
        added += X509_STORE_add_cert(SSL_CTX_get_cert_store(tls_), authority);
      }
    sk_X509_INFO_pop_free(blocks, X509_INFO_free);
    return found > 0 && added == found;
  }

  SSL_CTX* tls_;
  bool needs_passphrase_ = false;
};

/// Lets a chain end at any CA of the file, and not only at a root. cert-manager's `ca.crt` can be an
/// intermediate. As a flag of the store, this would also shorten the chain that OpenSSL sends.
void trust_intermediates(X509_VERIFY_PARAM* parameters) {
  X509_VERIFY_PARAM_set_flags(parameters, X509_V_FLAG_PARTIAL_CHAIN);
}

/// A peer both dials and listens. OpenSSL checks only the usage for this connection, so it would admit a
/// certificate, or all those of an intermediate CA, that their issuer has restricted to clients.
int require_both_usages(int is_valid, X509_STORE_CTX* verifier) {
  const int depth = X509_STORE_CTX_get_error_depth(verifier);
  if (is_valid != 1 || (depth > 0 && depth >= X509_STORE_CTX_get_num_untrusted(verifier)))
    return is_valid;
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT})
    if (X509_check_purpose(X509_STORE_CTX_get_current_cert(verifier), purpose, depth > 0 ? 1 : 0) <= 0) {
      X509_STORE_CTX_set_error(verifier, X509_V_ERR_INVALID_PURPOSE);
      return 0;
    }
  return 1;
}

} // namespace

asio::ssl::context make_tls_context(const tls_files& files, asio::ssl::verify_mode mode, int min_version) {
  asio::ssl::context context(asio::ssl::context::tls);
  SSL_CTX_set_min_proto_version(context.native_handle(), min_version);
  // OpenSSL aborts session resumption if it verifies clients and has no session id context. Each SSL_CTX has
  // its own cache and ticket keys, so a client's session cannot be resumed on the peer port.
  constexpr unsigned char session_context[] = "troupe";
  SSL_CTX_set_session_id_context(context.native_handle(), session_context, sizeof session_context);
  record_verified_chains(context.native_handle());
  pem_loader loader(context.native_handle());
  if (!files.certificate.empty()) {
    loader.load_chain(files.certificate);
    loader.load_key(files.key);
    if (SSL_CTX_check_private_key(context.native_handle()) != 1) // such as a key of another algorithm
      throw tls_error(fmt::format("{}: the key does not match {}", files.key, files.certificate));
  }
  if (!files.ca.empty()) {
    loader.load_authorities(files.ca);
    choose_issuers_by_signature(context.native_handle());
    context.set_verify_mode(mode);
    trust_intermediates(SSL_CTX_get0_param(context.native_handle()));
  }
  return context;
}

asio::ssl::context make_peer_tls_context(const tls_files& files) {
  constexpr auto mode = asio::ssl::verify_peer | asio::ssl::verify_fail_if_no_peer_cert;
  auto context = make_tls_context(files, mode, TLS1_3_VERSION);
  SSL_CTX_set_verify(context.native_handle(), mode, require_both_usages);
  return context;
}

std::string common_name(const X509* certificate) {
  const auto* const subject = X509_get_subject_name(certificate);
  const int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (index < 0)
    return {};
  const auto* const value = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index));
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(value)),
          static_cast<std::size_t>(ASN1_STRING_length(value))};
}

STACK_OF(X509) * intermediates_of(SSL_CTX* tls) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_ctrl(tls, SSL_CTRL_GET_CHAIN_CERTS, 0, &chain);
  return chain;
}

int verify_own_certificate(SSL_CTX* tls, int purpose, std::time_t at) {
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> verifier(X509_STORE_CTX_new(),
                                                                                 X509_STORE_CTX_free);
  X509_STORE_CTX_init(verifier.get(), SSL_CTX_get_cert_store(tls), SSL_CTX_get0_certificate(tls),
                      intermediates_of(tls));
  X509_STORE_CTX_set_purpose(verifier.get(), purpose);
  X509_STORE_CTX_set_time(verifier.get(), 0, at);
  trust_intermediates(X509_STORE_CTX_get0_param(verifier.get()));
  if (X509_verify_cert(verifier.get()) != 1)
    return X509_STORE_CTX_get_error(verifier.get());
  // A CA file that holds the certificate instead of its issuer trusts no other node.
  const bool lacks_issuer = sk_X509_num(X509_STORE_CTX_get0_chain(verifier.get())) == 1 &&
                            X509_self_signed(SSL_CTX_get0_certificate(tls), 0) != 1;
  return lacks_issuer ? X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY : X509_V_OK;
}

} // namespace troupe::net
