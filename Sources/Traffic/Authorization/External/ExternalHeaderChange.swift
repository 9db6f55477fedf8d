/// A header from an authorization service, and the action to take if the message already has that header.
package struct ExternalHeaderChange: Hashable, Sendable {
    package enum Action: Hashable, Sendable {
        case append, addIfAbsent, set, replaceIfPresent
    }

    package let header: ExternalCheck.Header
    package var action: Action = .append
}

extension [ExternalHeaderChange] {
    /// Applies the changes in their order to a message.
    ///
    /// - Parameter has: whether the message has a header, by its name in lower case.
    /// - Returns: the names of the headers to remove, and the headers to add after that.
    package func resolved(has: (String) -> Bool) -> (removed: [String], added: [ExternalCheck.Header]) {
        var removed: [String] = []
        var added: [ExternalCheck.Header] = []
        for change in self {
            let name = change.header.name
            switch (change.action, added.contains { $0.name == name } || has(name)) {
            case (.addIfAbsent, true), (.replaceIfPresent, false): continue
            case (.append, _), (.addIfAbsent, false): break
            case (.set, _), (.replaceIfPresent, true):
                removed.append(name)
                added.removeAll { $0.name == name }
            }
            added.append(change.header)
        }
        return (removed, added)
    }
}
