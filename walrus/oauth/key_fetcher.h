// KeyFetcher: keeps one key set of an identity provider up to date, on its own thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <thread>

#include "walrus/base/clock.h"
#include "walrus/base/mutex.h"
#include "walrus/env/env.h"
#include "walrus/http/http_client.h"
#include "walrus/oauth/key_set.h"

namespace walrus::oauth {

struct KeySource {
    std::string jwks_url = {};  // If it is empty, the issuer's discovery document names it.
    std::string issuer = {};
    std::string ca_file = {};
    std::string token_file = {};  // It has a bearer token for the requests, and is read each time.
    std::uint64_t refresh_ms = 3'600'000;
    std::uint64_t backoff_ms = 100;
    std::uint64_t max_backoff_ms = 10'000;

    const std::string& name() const { return jwks_url.empty() ? issuer : jwks_url; }
    bool operator==(const KeySource&) const = default;
};

// Returns true for https, and for http on the loopback interface.
bool is_protected_url(const std::string& url);
// Returns the path of a URL "file:/PATH" or "file:///PATH", and otherwise "".
std::string path_of_file_url(const std::string& url);
// Fetches the keys once.  It blocks, and the error names the URL and the cause.
Result<KeySet> fetch_keys(const KeySource& source, env::Env& disk);

struct KeyStatus {
    std::string source = {};
    std::shared_ptr<const KeySet> keys = {};  // It is null until there have been keys.
    std::uint64_t fetched_ms = 0;             // By the wall clock.
    std::uint64_t failures = 0;
    bool is_failing = false;
};

// Thread-safe.  `disk` and `clock` must outlive it.
class KeyFetcher {
public:
    // The keys are saved in `directory`, and are used after a restart if the provider is down.
    // `inherited` has the keys of an earlier fetcher for the same source.
    KeyFetcher(KeySource source, std::string directory, env::Env& disk, Clock& clock,
               KeyStatus inherited);
    // Waits for the thread, which takes up to a second unless has_stopped() is true.
    ~KeyFetcher();

    const KeySource& source() const { return source_; }
    KeyStatus status() const;

    // Asks for a fetch, which starts within a second.  Returns its number for has_fetched().
    std::uint64_t request_fetch();
    // Returns true if that fetch has succeeded or failed.
    bool has_fetched(std::uint64_t number) const;

    void stop();
    bool has_stopped() const;

private:
    void run();
    // Returns false if the fetcher was stopped instead.
    bool wait_until_due(std::uint64_t delay_ms);
    // Returns true if the keys were fetched.
    bool refresh();
    void save(const std::string& document);
    void load_saved_keys();

    const KeySource source_;
    const std::string directory_;
    env::Env& disk_;
    Clock& clock_;
    http::HttpClient http_;
    std::string saved_document_;  // Only the thread uses these two.
    std::uint64_t saved_ms_ = 0;

    mutable Mutex mutex_;  // It guards the rest.
    CondVar changed_;
    KeyStatus status_;
    std::uint64_t requested_ = 0;
    std::uint64_t started_ = 0;
    std::uint64_t finished_ = 0;
    bool is_stopping_ = false;
    bool has_stopped_ = false;
    std::thread thread_;
};

}  // namespace walrus::oauth
