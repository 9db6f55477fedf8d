/// The claims of a verified JSON Web Token.
public struct TokenClaims: Hashable, Sendable {
    public enum Value: Hashable, Sendable {
        case text(String)
        case number(Double)
        case bool(Bool)
        case list([Value])
        case object([String: Value])
        case null
    }

    private var root: Value
    /// `issuer/subject`; nil unless the token has both.
    public let principal: String?

    public init(_ members: [String: Value]) {
        root = .object(members)
        if case .text(let issuer) = members["iss"], case .text(let subject) = members["sub"], !subject.isEmpty {
            principal = "\(issuer)/\(subject)"
        } else {
            principal = nil
        }
    }

    /// - Parameter path: the name of a claim, then those of the claims nested in it.
    public subscript(path: [String]) -> Value? {
        var value = root
        for name in path {
            guard case .object(let members) = value, let member = members[name] else { return nil }
            value = member
        }
        return value
    }

    /// Splits the string claim at `path` into a list of words.
    package mutating func split(_ path: [String]) { root = root.splitting(path[...]) }
}

extension TokenClaims.Value {
    fileprivate func splitting(_ path: ArraySlice<String>) -> Self {
        switch (self, path.first) {
        case (.text(let text), nil):
            return .list(text.split(whereSeparator: \.isWhitespace).map { .text(String($0)) })
        case (.object(var members), let name?):
            members[name] = members[name]?.splitting(path.dropFirst())
            return .object(members)
        default:
            return self
        }
    }
}
