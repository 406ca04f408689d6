// PersistentSet: an ordered set whose copies share their memory.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

namespace walrus::node {

// A copy-on-write B-tree of immutable values, ordered by `T::key()`.  Copying takes constant time,
// and a change copies at most one path of the tree.  Different threads may use different copies.
//
// A search takes a predicate `is_before`, which holds for the values up to some point in the order
// and for no later value.
template <class T>
class PersistentSet {
public:
    using Item = std::shared_ptr<const T>;

    std::size_t size() const { return size_; }
    bool empty() const { return size_ == 0; }

    // Returns the last value for which `is_before` holds, or null.
    const T* last(const auto& is_before) const {
        const T* found = nullptr;
        for (const Node* node = root_.get(); node != nullptr;) {
            const std::size_t at = node->count(is_before);
            if (at > 0) found = node->items[at - 1].get();
            node = at < node->children.size() ? node->children[at].get() : nullptr;
        }
        return found;
    }
    // Returns the value with this key, or null.
    const T* find(const auto& key) const {
        const T* const found = last([&](const T& value) { return value.key() <= key; });
        return found != nullptr && found->key() == key ? found : nullptr;
    }
    // Skips the values for which `is_before` holds, and visits the others until `visit` is false.
    void scan(const auto& is_before, const auto& visit) const {
        if (root_ != nullptr) scan_node(*root_, is_before, visit, true);
    }
    void for_each(const auto& visit) const {
        scan([](const T&) { return false; },
             [&](const T& value) {
                 visit(value);
                 return true;
             });
    }

    // Adds a value, or replaces the one with the same key.
    void put(const Item& item) {
        if (root_ == nullptr) root_ = std::make_shared<Node>();
        change(root_, *item, item);
        if (root_->items.size() <= kFanOut) return;
        root_ = std::make_shared<Node>(Node{{root_->items.back()}, {root_}});
        split_child(*root_, 0);
    }
    // Removes the value that has the key of `value`, if there is one.
    void erase(const T& value) {
        if (root_ != nullptr) change(root_, value, nullptr);
        if (size_ == 0) root_ = nullptr;
    }

private:
    static constexpr std::size_t kFanOut = 32;

    // Only empty nodes are removed, so the height follows the largest size that the set has had.
    struct Node {
        std::vector<Item> items;  // An inner node has the last item of each child.
        std::vector<std::shared_ptr<Node>> children;

        std::size_t count(const auto& is_before) const {
            const auto end = std::partition_point(
                items.begin(), items.end(), [&](const Item& item) { return is_before(*item); });
            return static_cast<std::size_t>(end - items.begin());
        }
    };

    static auto nth(auto& list, std::size_t index) {
        return list.begin() + static_cast<std::ptrdiff_t>(index);
    }

    static bool scan_node(const Node& node, const auto& is_before, const auto& visit, bool seeks) {
        for (std::size_t at = seeks ? node.count(is_before) : 0; at < node.items.size(); ++at) {
            const bool continues =
                node.children.empty()
                    ? visit(*node.items[at])
                    : scan_node(*node.children[at], is_before, visit, std::exchange(seeks, false));
            if (!continues) return false;
        }
        return true;
    }

    // Returns the node for changing it, after copying it if another set shares it.
    static Node& unshare(std::shared_ptr<Node>& node) {
        if (node.use_count() > 1) node = std::make_shared<Node>(*node);
        // use_count() is a relaxed load.  Dropping a reference synchronizes with the threads that
        // have dropped theirs, so that their reads happen before our writes.
        std::shared_ptr<Node>(node).reset();
        return *node;
    }

    static void split_child(Node& parent, std::size_t at) {
        Node& left = *parent.children[at];
        auto right = std::make_shared<Node>();
        const auto move_half = [](auto& from, auto& to) {
            to.assign(nth(from, from.size() / 2), from.end());
            from.resize(from.size() / 2);
            from.shrink_to_fit();
        };
        move_half(left.items, right->items);
        move_half(left.children, right->children);
        parent.items.insert(nth(parent.items, at), left.items.back());
        parent.children.insert(nth(parent.children, at + 1), std::move(right));
    }

    // Removes the value with the key of `value`, and inserts `replacement` unless it is null.
    void change(std::shared_ptr<Node>& subtree, const T& value, const Item& replacement) {
        Node& node = unshare(subtree);
        std::size_t at = node.count([&](const T& other) { return other.key() < value.key(); });
        if (node.children.empty()) {
            size_ -= node.items.size();
            if (at < node.items.size() && node.items[at]->key() == value.key())
                node.items.erase(nth(node.items, at));
            if (replacement != nullptr) node.items.insert(nth(node.items, at), replacement);
            size_ += node.items.size();
            return;
        }
        at = std::min(at, node.children.size() - 1);
        change(node.children[at], value, replacement);
        const std::vector<Item>& below = node.children[at]->items;
        if (below.empty()) {
            node.items.erase(nth(node.items, at));
            node.children.erase(nth(node.children, at));
            return;
        }
        node.items[at] = below.back();
        if (below.size() > kFanOut) split_child(node, at);
    }

    std::shared_ptr<Node> root_;
    std::size_t size_ = 0;
};

}  // namespace walrus::node
