#include "walrus/node/access/rules.h"

#include <algorithm>
#include <array>
#include <fstream>
#include <sstream>
#include <utility>

namespace walrus::node {
namespace {

struct OperationName {
    Operation operation;
    std::string_view name;
};
constexpr std::array kOperations = {
    OperationName{Operation::kRead, "read"},
    OperationName{Operation::kWrite, "write"},
    OperationName{Operation::kCreate, "create"},
    OperationName{Operation::kDelete, "delete"},
    OperationName{Operation::kAlter, "alter"},
    OperationName{Operation::kDescribe, "describe"},
    OperationName{Operation::kClusterAction, "cluster-action"},
    OperationName{Operation::kDescribeConfigs, "describe-configs"},
    OperationName{Operation::kAlterConfigs, "alter-configs"},
    OperationName{Operation::kIdempotentWrite, "idempotent-write"},
};

constexpr std::uint32_t bit(Operation operation) {
    return std::uint32_t{1} << static_cast<unsigned>(operation);
}

constexpr std::uint32_t bits(auto... operations) {
    return (bit(operations) | ...);
}

// Who may do one of the first may also do the second.
constexpr std::array<std::pair<std::uint32_t, std::uint32_t>, 2> kImplied = {{
    {bits(Operation::kRead, Operation::kWrite, Operation::kDelete, Operation::kAlter),
     bit(Operation::kDescribe)},
    {bit(Operation::kAlterConfigs), bit(Operation::kDescribeConfigs)},
}};

// Between spaces and tabs; what stands between quotation marks is one word, and may be "".
// Nothing: a quotation mark is missing.
std::optional<std::vector<std::string>> words_of(std::string_view line) {
    constexpr std::string_view kBlank = " \t\r";
    std::vector<std::string> words;
    for (;;) {
        line.remove_prefix(std::min(line.find_first_not_of(kBlank), line.size()));
        if (line.empty() || line.front() == '#') return words;
        const bool is_quoted = line.front() == '"';
        if (is_quoted) line.remove_prefix(1);
        const std::size_t end = is_quoted ? line.find('"') : line.find_first_of(kBlank);
        if (is_quoted && end == std::string_view::npos) return std::nullopt;
        words.emplace_back(line.substr(0, end));
        line.remove_prefix(std::min(end, line.size()));
        if (is_quoted) line.remove_prefix(1);
    }
}

// Kafka's tools write DESCRIBE_CONFIGS, its documents DescribeConfigs.
std::string plain(std::string_view word) {
    std::string letters;
    for (const char c : word)
        if (c != '-' && c != '_')
            letters.push_back(c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c);
    return letters;
}

Status set_operations(Rule& rule, std::string_view list) {
    while (!list.empty()) {
        const std::string_view word = list.substr(0, list.find(','));
        list.remove_prefix(std::min(word.size() + 1, list.size()));
        if (plain(word) == "all") {
            for (const OperationName& each : kOperations) rule.operations |= bit(each.operation);
            continue;
        }
        const auto known = std::ranges::find_if(kOperations, [&](const OperationName& each) {
            return plain(each.name) == plain(word);
        });
        if (known == kOperations.end()) {
            std::string names = "all";
            for (const OperationName& each : kOperations) names += ", " + std::string(each.name);
            return Error{Errc::kInvalidArgument,
                         "'" + std::string(word) + "' is no operation; there are " + names};
        }
        rule.operations |= bit(known->operation);
    }
    rule.add_implied();
    return {};
}

Status set_resource(Rule& rule, std::string_view word) {
    if (word == "everything") return {};
    if (word == "cluster") {
        rule.on = Resource::kCluster;
        return {};
    }
    const std::size_t colon = word.find(':');
    const std::string_view kind = word.substr(0, colon);
    if (colon == std::string_view::npos || colon + 1 == word.size() ||
        (kind != "topic" && kind != "group" && kind != "transaction"))
        return Error{Errc::kInvalidArgument,
                     "'" + std::string(word) +
                         "' must be topic:NAME, group:NAME, transaction:ID, cluster or everything; "
                         "a name may end in *"};
    rule.on = kind == "topic"   ? Resource::kTopic
              : kind == "group" ? Resource::kGroup
                                : Resource::kTransaction;
    rule.name = word.substr(colon + 1);
    rule.is_prefix = rule.name.back() == '*';
    if (rule.is_prefix) rule.name.pop_back();
    return {};
}

Result<Rule> rule_of(const std::vector<std::string>& words) {
    if (words.size() == 2 && words[0] == "super") {
        auto rule = rule_of({"allow", words[1], "all", "everything"});
        if (rule) rule->is_super = true;
        return rule;
    }
    const bool has_host = words.size() == 6 && words[4] == "from";
    const bool has_verdict = !words.empty() && (words[0] == "allow" || words[0] == "deny");
    if (!has_verdict || (words.size() != 4 && !has_host))
        return Error{
            Errc::kInvalidArgument,
            "must be: allow or deny, who, what, on what, such as "
            "'allow alice read topic:orders'; and perhaps 'from ADDRESS'; or 'super NAME'"};
    Rule rule{.allows = words[0] == "allow", .who = words[1]};
    // As Kafka's tools write it.
    if (rule.who.starts_with("User:")) rule.who.erase(0, 5);
    if (rule.who.empty()) return Error{Errc::kInvalidArgument, "somebody must be named"};
    WALRUS_RETURN_IF_ERROR(set_operations(rule, words[2]));
    if (rule.operations == 0) return Error{Errc::kInvalidArgument, "an operation must be named"};
    WALRUS_RETURN_IF_ERROR(set_resource(rule, words[3]));
    if (has_host && words[5] != "*") rule.host = words[5];
    return rule;
}

}  // namespace

std::string_view operation_name(Operation operation) {
    const auto known = std::ranges::find(kOperations, operation, &OperationName::operation);
    return known == kOperations.end() ? "" : known->name;
}

std::string resource_text(Resource resource, std::string_view name) {
    if (resource == Resource::kCluster) return "the cluster";
    if (resource == Resource::kTransaction) return "transaction " + std::string(name);
    return (resource == Resource::kTopic ? "topic " : "group ") + std::string(name);
}

void Rule::add_implied() {
    for (const auto& [one, also] : kImplied)
        if (allows && (operations & one) != 0) operations |= also;
}

std::shared_ptr<const Rules> Rules::with(const std::vector<Rule>& more) const {
    const auto all = std::make_shared<Rules>(*this);
    all->rules_.insert(all->rules_.end(), more.begin(), more.end());
    return all;
}

bool Rule::has_all_operations() const {
    return std::ranges::all_of(kOperations, [&](const OperationName& each) {
        return (operations & bit(each.operation)) != 0;
    });
}

bool Rule::is_about(Operation operation, Resource resource, std::string_view resource_name) const {
    if ((operations & bit(operation)) == 0) return false;
    if (!on) return true;
    if (*on != resource) return false;
    return is_prefix ? resource_name.starts_with(name) : resource_name == name;
}

Result<std::shared_ptr<const Rules>> Rules::load(const std::string& path) {
    std::ifstream file(path, std::ios::binary);
    std::ostringstream text;
    // An empty file allows nothing, and has no characters to copy either.
    if (file && file.peek() != std::ifstream::traits_type::eof()) text << file.rdbuf();
    if (!file.is_open() || file.bad() || text.bad())
        return Error{Errc::kInvalidArgument, "client_rules: " + path + ": cannot be read"};
    return parse(path, text.str());
}

Result<std::shared_ptr<const Rules>> Rules::parse(const std::string& path, std::string_view text) {
    const auto rules = std::make_shared<Rules>();
    if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
    std::string problems;
    for (std::size_t number = 1; !text.empty(); ++number) {
        const std::string_view line = text.substr(0, text.find('\n'));
        text.remove_prefix(std::min(line.size() + 1, text.size()));
        const auto words = words_of(line);
        if (words && words->empty()) continue;
        Result<Rule> rule =
            words ? rule_of(*words)
                  : Error{Errc::kInvalidArgument, "a quotation mark has no second one"};
        if (rule)
            rules->rules_.push_back(*std::move(rule));
        else
            problems += (problems.empty() ? "" : "\n") + std::string("client_rules: ") + path +
                        ":" + std::to_string(number) + ": " + rule.error().message;
    }
    if (!problems.empty()) return Error{Errc::kInvalidArgument, problems};
    return std::shared_ptr<const Rules>(rules);
}

}  // namespace walrus::node
