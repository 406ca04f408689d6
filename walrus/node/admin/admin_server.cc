#include "walrus/node/admin/admin_server.h"

#include <fmt/format.h>
#include <httplib.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <condition_variable>
#include <ctime>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <thread>
#include <utility>

#include "walrus/base/clock.h"
#include "walrus/broker/notes.h"
#include "walrus/node/admin/admin_documents.h"
#include "walrus/node/admin/http_door.h"
#include "walrus/node/admin/status_page.h"

namespace walrus::node {
namespace {

constexpr const char* kJson = "application/json";
constexpr const char* kExposition = "text/plain; version=0.0.4; charset=utf-8";
constexpr std::chrono::seconds kPatience{5};
constexpr const char* kStopping = "the server is stopping";
constexpr std::uint64_t kMaxMessages = 1000;
constexpr std::uint64_t kMaxTraced = 200;

// As RFC 9110 has it, whatever the locale: "Sun, 06 Nov 1994 08:49:37 GMT".
std::string http_date(std::uint64_t wall_ms) {
    constexpr std::array kDays = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    constexpr std::array kMonths = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                    "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    const auto seconds = static_cast<std::time_t>(wall_ms / 1000);
    std::tm at{};
    ::gmtime_r(&seconds, &at);
    return fmt::format("{}, {:02} {} {} {:02}:{:02}:{:02} GMT",
                       kDays[static_cast<std::size_t>(at.tm_wday)], at.tm_mday,
                       kMonths[static_cast<std::size_t>(at.tm_mon)], at.tm_year + 1900, at.tm_hour,
                       at.tm_min, at.tm_sec);
}

// What the loop answers; it may come when nobody waits any more.
class Answer {
public:
    void set(Writing writing) {
        const std::scoped_lock lock(mutex_);
        if (!writing_) writing_ = std::move(writing);
        answered_.notify_all();
    }
    // It is there, or nobody waits for it any more.
    bool is_over() {
        const std::scoped_lock lock(mutex_);
        return has_left_ || writing_.has_value();
    }
    // Nothing: the loop is busy for too long.
    std::optional<Writing> wait() {
        std::unique_lock lock(mutex_);
        answered_.wait_for(lock, kPatience, [this] { return writing_.has_value(); });
        has_left_ = true;
        return std::exchange(writing_, std::nullopt);
    }

private:
    std::mutex mutex_;
    std::condition_variable answered_;
    std::optional<Writing> writing_;
    bool has_left_ = false;  // Who waited.
};
using AnswerPtr = std::shared_ptr<Answer>;

Writing written(Result<std::string> text) {
    return [text = std::move(text)] { return text; };
}

// Lets the page gather for a turn of the loop, and then for the next.
void gather(net::Loop& loop, const AnswerPtr& answer, const std::shared_ptr<AdminPage>& page) {
    if (answer->is_over()) return;
    if (!page->gather()) return answer->set([page] { return page->write(); });
    loop.post([&loop, answer, page] { gather(loop, answer, page); });
}

int status_of(Errc code) {
    switch (code) {
        case Errc::kNotFound: return 404;
        case Errc::kInvalidArgument:
        case Errc::kOutOfRange:
        case Errc::kTooLarge: return 400;
        case Errc::kAlreadyExists:
        case Errc::kBusy: return 409;
        case Errc::kClosed:
        case Errc::kNotLeader: return 503;
        case Errc::kTimeout: return 504;
        case Errc::kUnsupported:
        case Errc::kNoSpace:
        case Errc::kResourceExhausted:
        case Errc::kIo:
        case Errc::kCorruption:
        case Errc::kPoisoned:
        case Errc::kFenced: break;
    }
    return 500;
}

void refuse(httplib::Response& response, int status, std::string_view why) {
    response.status = status;
    response.set_content(error_json(why), kJson);
}

// False: it is there and no number; the response says so.
bool read_number(const httplib::Request& request, const char* name, std::uint64_t& value,
                 httplib::Response& response) {
    if (!request.has_param(name)) return true;
    const std::string text = request.get_param_value(name);
    const auto [end, fault] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (fault == std::errc{} && end == text.data() + text.size()) return true;
    refuse(response, 400, std::string(name) + " must be a number, such as ?" + name + "=10");
    return false;
}

// Takes as long wherever they differ.
bool is_same(std::string_view given, std::string_view wanted) {
    std::size_t differences = given.size() ^ wanted.size();
    for (std::size_t i = 0; i < given.size(); ++i)
        differences |= static_cast<unsigned char>(given[i] ^ wanted[i % wanted.size()]);
    return differences == 0;
}

class HttpServer final : public AdminServer {
public:
    ~HttpServer() override;

    Status bind(const std::string& host, std::uint16_t port);
    std::uint16_t port() const override { return port_; }
    void set_access(AdminAccess access) override {
        http_.set_tls(access.tls);
        const std::scoped_lock lock(access_mutex_);
        access_ = std::move(access);
    }
    void serve(const AdminSource& source) override;
    void leave_loop() override;

private:
    using Make = std::function<Result<std::string>(const AdminSource&)>;
    using MakePage = std::function<AdminPagePtr(const AdminSource&)>;
    // On the loop; the answer may come later.
    using Ask = std::function<void(const AdminSource&, const AnswerPtr&)>;

    void route();
    // False: the response says why.
    bool admit(const httplib::Request& request, httplib::Response& response);
    void get(const char* path, const char* type, Make make);
    void get_page(const char* path, const char* type, MakePage make);
    void get_page(const char* path, ClusterPage which);
    void ask(httplib::Response& response, const char* type, const Ask& ask);
    void route_operations();
    void route_access();
    AdminEntry entry_of(const httplib::Request& request, AdminVisit& visit);
    bool ask_rules(const AdminVisit& visit, httplib::Response& response);
    void operate(const OperationRequest& request, httplib::Response& response);
    void health(const httplib::Request& request, httplib::Response& response);
    void may_stop(const httplib::Request& request, httplib::Response& response);
    void messages(const httplib::Request& request, httplib::Response& response);
    void trace(const httplib::Request& request, httplib::Response& response);

    HttpDoor http_;
    std::uint16_t port_ = 0;
    const AdminSource* source_ = nullptr;
    std::atomic<bool> has_ended_ = false;  // The thread has, by itself or because it was told to.
    std::thread thread_;

    std::mutex access_mutex_;
    AdminAccess access_;

    std::mutex mutex_;
    bool has_left_ = false;        // Under mutex_.
    std::set<AnswerPtr> waiting_;  // Under mutex_.
};

HttpServer::~HttpServer() {
    leave_loop();
    if (!thread_.joinable()) return;
    // stop() before the thread runs would do nothing.
    while (!http_.is_running() && !has_ended_) std::this_thread::yield();
    http_.stop();
    thread_.join();
}

Status HttpServer::bind(const std::string& host, std::uint16_t port) {
    // The library's own choice would let two servers have one port.
    http_.set_socket_options([](socket_t socket) {
        const int yes = 1;
        ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    });
    http_.new_task_queue = [] { return new httplib::ThreadPool(4); };
    http_.set_keep_alive_max_count(1000);
    http_.set_keep_alive_timeout(1);  // In seconds, as the door has it.
    http_.set_tcp_nodelay(true);
    http_.set_payload_max_length(1 << 20);
    errno = 0;
    const int bound = port == 0                        ? http_.bind_to_any_port(host)
                      : http_.bind_to_port(host, port) ? port
                                                       : -1;
    if (bound > 0) {
        port_ = static_cast<std::uint16_t>(bound);
        return {};
    }
    const Errc code = errno == EADDRINUSE ? Errc::kBusy : Errc::kInvalidArgument;
    return Error{code, "admin: listen on " + host + ":" + std::to_string(port) + ": " +
                           (code == Errc::kBusy ? "Address already in use" : "not possible")};
}

void HttpServer::serve(const AdminSource& source) {
    source_ = &source;
    route();
    // The socket listens already: who comes before the thread runs waits in its queue.
    thread_ = std::thread([this] {
        http_.listen_after_bind();
        has_ended_ = true;
    });
}

void HttpServer::leave_loop() {
    const std::scoped_lock lock(mutex_);
    has_left_ = true;
    for (const auto& answer : waiting_) answer->set(written(Error{Errc::kClosed, kStopping}));
}

// Lets the loop make the answer, waits for it and writes it.
void HttpServer::ask(httplib::Response& response, const char* type, const Ask& ask) {
    const auto answer = std::make_shared<Answer>();
    {
        const std::scoped_lock lock(mutex_);
        if (has_left_) return refuse(response, 503, kStopping);
        waiting_.insert(answer);
    }
    source_->loop->post([answer, ask, source = source_] {
        if (!answer->is_over()) ask(*source, answer);
    });
    const std::optional<Writing> writing = answer->wait();
    {
        const std::scoped_lock lock(mutex_);
        waiting_.erase(answer);
    }
    if (!writing) return refuse(response, 503, "the server is too busy to answer; try again");
    Result<std::string> text = (*writing)();
    if (!text) return refuse(response, status_of(text.error().code), text.error().message);
    response.set_content(*std::move(text), type);
}

void HttpServer::get(const char* path, const char* type, Make make) {
    http_.Get(path, [this, type, make = std::move(make)](const httplib::Request&,
                                                         httplib::Response& response) {
        ask(response, type, [make](const AdminSource& source, const AnswerPtr& answer) {
            answer->set(written(make(source)));
        });
    });
}

void HttpServer::get_page(const char* path, const char* type, MakePage make) {
    http_.Get(path, [this, type, make = std::move(make)](const httplib::Request&,
                                                         httplib::Response& response) {
        ask(response, type, [make](const AdminSource& source, const AnswerPtr& answer) {
            gather(*source.loop, answer, make(source));
        });
    });
}

void HttpServer::get_page(const char* path, ClusterPage which) {
    get_page(path, kJson,
             [which](const AdminSource& source) { return source.cluster->page(which); });
}

void HttpServer::route() {
    http_.set_pre_routing_handler(
        [this](const httplib::Request& request, httplib::Response& response) {
            using Handled = httplib::Server::HandlerResponse;
            return admit(request, response) ? Handled::Unhandled : Handled::Handled;
        });
    http_.set_post_routing_handler([](const httplib::Request&, httplib::Response& response) {
        response.set_header("Date", http_date(system_clock().wall_ms()));
    });
    get_page("/metrics", kExposition, metrics_page);
    get("/v1/node", kJson, node_json);
    get_page("/v1/topics", kJson, topics_page);
    get_page("/v1/groups", kJson, groups_page);
    get_page("/v1/cluster", ClusterPage::kCluster);
    get_page("/v1/nodes", ClusterPage::kNodes);
    get_page("/v1/segments", ClusterPage::kSegments);
    get("/v1/config", kJson, config_json);
    get("/livez", "text/plain", [](const AdminSource&) { return std::string("ok\n"); });
    http_.Get("/v1/version", [](const httplib::Request&, httplib::Response& response) {
        response.set_content(version_json(), kJson);
    });
    for (const char* path : {"/readyz", "/healthz"})
        http_.Get(path, [this](const httplib::Request& request, httplib::Response& response) {
            health(request, response);
        });
    http_.Get("/v1/may-stop", [this](const httplib::Request& request, httplib::Response& response) {
        may_stop(request, response);
    });
    http_.Get("/v1/trace", [this](const httplib::Request& request, httplib::Response& response) {
        trace(request, response);
    });
    http_.Get(R"(/v1/topics/([^/]+))",
              [this](const httplib::Request& request, httplib::Response& response) {
                  const std::string topic = request.matches[1];
                  ask(response, kJson, [topic](const AdminSource& source, const AnswerPtr& answer) {
                      answer->set(topic_json(source, topic));
                  });
              });
    http_.Get(R"(/v1/topics/([^/]+)/messages)",
              [this](const httplib::Request& request, httplib::Response& response) {
                  messages(request, response);
              });
    route_operations();
    route_access();
    http_.Get("/", [](const httplib::Request&, httplib::Response& response) {
        response.set_content(std::string(status_page()), "text/html; charset=utf-8");
    });
    http_.set_error_handler([](const httplib::Request&, httplib::Response& response) {
        if (response.body.empty())
            response.set_content(
                error_json(response.status == 404
                               ? "not found; the pages are /, /livez, /readyz, "
                                 "/metrics, /v1/node, /v1/topics, "
                                 "/v1/topics/TOPIC/messages, /v1/groups, "
                                 "/v1/cluster, /v1/nodes, /v1/segments, /v1/may-stop, "
                                 "/v1/trace, /v1/config, /v1/version"
                               : "bad request; a POST needs a Content-Length: curl -d '' URL"),
                kJson);
    });
}

// A browser says where a page comes from: no page of others may change the cluster.
bool HttpServer::admit(const httplib::Request& request, httplib::Response& response) {
    if (request.method == "POST" && request.has_header("Origin")) {
        refuse(response, 403, "operations are not for web pages");
        return false;
    }
    AdminVisit visit{.changes = request.method != "GET" && request.method != "HEAD",
                     .path = request.path,
                     .host = request.remote_addr,
                     .has_tls = HttpDoor::has_tls(request),
                     .certified = HttpDoor::certified_name(request)};
    switch (entry_of(request, visit)) {
        case AdminEntry::kFree: return true;
        case AdminEntry::kByRules: return ask_rules(visit, response);
        case AdminEntry::kNeedsTls:
            refuse(response, 403, "other machines have to use https:// (admin_tls_only)");
            return false;
        case AdminEntry::kNeedsProof: break;
    }
    response.set_header("WWW-Authenticate", "Basic realm=\"walrus\"");
    refuse(response, 401,
           "this takes the token (admin_token_file): 'Authorization: Bearer TOKEN', "
           "walrus-cli --admin-token-file, or in a browser the name walrus; or, at https://, a "
           "certificate that client_rules names");
    return false;
}

AdminEntry HttpServer::entry_of(const httplib::Request& request, AdminVisit& visit) {
    const std::scoped_lock lock(access_mutex_);
    const std::string& token = access_.token;
    const std::string given = request.get_header_value("Authorization");
    // A person's browser asks for a name, too.
    const std::string in_browser =
        httplib::make_basic_authentication_header("walrus", token).second;
    visit.has_token =
        !token.empty() && (is_same(given, "Bearer " + token) || is_same(given, in_browser));
    return admin_entry(access_, visit);
}

bool HttpServer::ask_rules(const AdminVisit& visit, httplib::Response& response) {
    Status verdict = Error{Errc::kClosed, "the server is stopping, or too busy; try again"};
    httplib::Response unused;
    ask(unused, kJson, [visit, &verdict](const AdminSource& source, const AnswerPtr& answer) {
        // A writing runs on the thread that waits for it, or never.
        answer->set([checked = check_admin_rules(*source.guard, visit), &verdict] {
            verdict = checked;
            return std::string();
        });
    });
    if (!verdict)
        refuse(response, verdict.error().code == Errc::kFenced ? 403 : 503,
               verdict.error().message);
    return verdict.has_value();
}

void HttpServer::route_access() {
    get(kAccessPath, "application/octet-stream",
        [](const AdminSource& source) -> Result<std::string> {
            const broker::Notebook& notebook = *source.broker->notebook();
            if (notebook.edition() == 0)
                return Error{Errc::kClosed, "this node has not caught up yet"};
            return std::string(notebook.read(broker::kAccessNote));
        });
    http_.Post(kAccessPath, [this](const httplib::Request& request, httplib::Response& response) {
        const auto more = AccessBook::decode(request.body);
        if (!more) return refuse(response, 400, more.error().message);
        const auto add = [more = *more](std::string_view bytes) -> Result<std::string> {
            auto book = AccessBook::decode(bytes);
            if (!book) return book.error();
            book->add(more);
            return book->encode();
        };
        ask(response, kJson, [add](const AdminSource& source, const AnswerPtr& answer) {
            source.broker->notebook()->write(
                broker::kAccessNote, add, [answer](const Status& status) {
                    answer->set(status ? written(std::string("{}\n")) : written(status.error()));
                });
        });
    });
}

// Without a body: all of it stands in the address.
void HttpServer::route_operations() {
    const auto param = [](const httplib::Request& request, const char* name) {
        return request.has_param(name) ? request.get_param_value(name) : std::string();
    };
    http_.Post(R"(/v1/nodes/([^/]+)/([^/]+))",
               [this](const httplib::Request& request, httplib::Response& response) {
                   operate({.verb = request.matches[2], .node = request.matches[1]}, response);
               });
    http_.Post(R"(/v1/topics/([^/]+)/([^/]+))",
               [this, param](const httplib::Request& request, httplib::Response& response) {
                   operate({.verb = request.matches[2],
                            .topic = request.matches[1],
                            .to = param(request, "to"),
                            .reason = param(request, "reason"),
                            .partition = param(request, "partition")},
                           response);
               });
    http_.Post("/v1/controller/transfer",
               [this, param](const httplib::Request& request, httplib::Response& response) {
                   operate({.verb = "transfer", .to = param(request, "to")}, response);
               });
    http_.Post("/v1/repair", [this](const httplib::Request&, httplib::Response& response) {
        operate({.verb = "repair"}, response);
    });
}

void HttpServer::operate(const OperationRequest& request, httplib::Response& response) {
    ask(response, kJson, [request](const AdminSource& source, const AnswerPtr& answer) {
        source.cluster->operate(
            request, [answer](Result<std::string> text) { answer->set(written(std::move(text))); });
    });
}

void HttpServer::health(const httplib::Request& request, httplib::Response& response) {
    const auto is_ready = std::make_shared<std::atomic<bool>>(false);
    ask(response, kJson, [is_ready](const AdminSource& source, const AnswerPtr& answer) {
        const Readiness readiness = node::readiness(source);
        *is_ready = readiness.is_ready;
        answer->set(written(readiness.document));
    });
    if (!*is_ready) {
        response.status = 503;
    } else if (!request.has_param("verbose")) {
        response.set_content("ok\n", "text/plain");
    }
}

// The status says it for scripts: 200 or 503.
void HttpServer::may_stop(const httplib::Request& request, httplib::Response& response) {
    std::uint64_t number = 0;
    if (!read_number(request, "node", number, response)) return;
    std::optional<std::uint32_t> node;
    if (request.has_param("node"))
        node = static_cast<std::uint32_t>(std::min<std::uint64_t>(number, UINT32_MAX));
    const auto may = std::make_shared<std::atomic<bool>>(false);
    ask(response, kJson, [node, may](const AdminSource& source, const AnswerPtr& answer) {
        gather(*source.loop, answer, source.cluster->stop_page(node, may));
    });
    constexpr int kUnset = -1;  // As httplib has it.
    if (!*may && response.status == kUnset) response.status = 503;
}

void HttpServer::messages(const httplib::Request& request, httplib::Response& response) {
    MessagesQuery query{.topic = request.matches[1]};
    std::uint64_t partition = 0;
    if (!read_number(request, "partition", partition, response) ||
        !read_number(request, "offset", query.offset, response) ||
        !read_number(request, "limit", query.limit, response))
        return;
    if (query.limit == 0 || query.limit > kMaxMessages || partition > 1'000'000)
        return refuse(response, 400, "limit must be from 1 to 1000");
    query.partition = static_cast<std::int32_t>(partition);
    ask(response, kJson, [query](const AdminSource& source, const AnswerPtr& answer) {
        messages_json(source, query,
                      [answer](Writing writing) { answer->set(std::move(writing)); });
    });
}

void HttpServer::trace(const httplib::Request& request, httplib::Response& response) {
    std::uint64_t limit = 20;
    if (!read_number(request, "limit", limit, response)) return;
    if (limit == 0 || limit > kMaxTraced)
        return refuse(response, 400, "limit must be from 1 to 200");
    const std::string order =
        request.has_param("order") ? request.get_param_value("order") : "last";
    if (order != "last" && order != "slowest")
        return refuse(response, 400, "order must be last or slowest");
    const bool stops = request.has_param("stop");
    ask(response, kJson, [limit, order, stops](const AdminSource& source, const AnswerPtr& answer) {
        answer->set(written(source.cluster->trace_json(limit, order == "slowest", stops)));
    });
}

}  // namespace

Result<std::unique_ptr<AdminServer>> AdminServer::listen(const std::string& host,
                                                         std::uint16_t port) {
    auto server = std::make_unique<HttpServer>();
    WALRUS_RETURN_IF_ERROR(server->bind(host, port));
    return std::unique_ptr<AdminServer>(std::move(server));
}

}  // namespace walrus::node
