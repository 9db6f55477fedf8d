package struct RequestMatch: Hashable, Sendable, CustomStringConvertible {
    package var path: TextMatch
    package var conditions: [RequestCondition] = []
    /// The allowed methods. Unlike a condition, a mismatch gives 405 instead of 404 if no other rule applies.
    package var methods: [String]?
    /// Whether the rule matches only CONNECT. Other rules never match CONNECT.
    package private(set) var isTunnel = false

    package init(path: TextMatch = .prefix("/")) { self.path = path }

    /// Matches CONNECT requests for `host:port`.
    package static func tunnel(to authority: String) -> Self {
        var (match, test) = (Self(), TextMatch.exact(authority))
        test.ignoresCase = true
        (match.conditions, match.isTunnel) = ([RequestCondition(.authority, test)], true)
        return match
    }

    /// Returns whether the request matches, ignoring `methods`.
    func covers(_ request: RequestView) -> Bool {
        path.matches(request.path) && fitsTunnel(request) && conditions.allSatisfy { $0.holds(for: request) }
    }

    func allows(_ method: UnsafeRawBufferPointer) -> Bool {
        methods?.contains { method.elementsEqual($0.utf8) } ?? true
    }

    /// Describes the first requirement that the request fails.
    package func unmet(by request: RequestView) -> String? {
        guard path.matches(request.path) else { return "path \(path)" }
        guard fitsTunnel(request) else { return isTunnel ? "method is CONNECT" : "method is not CONNECT" }
        return conditions.first { !$0.holds(for: request) }?.description ?? (allows(request.method) ? nil : methodsText)
    }

    package var description: String {
        var parts = [isTunnel ? "method is CONNECT" : "path \(path)"] + conditions.map(\.description)
        if let methodsText { parts.append(methodsText) }
        return parts.joined(separator: ", and ")
    }

    private var methodsText: String? { methods.map { "method is \($0.joined(separator: " or "))" } }

    private func fitsTunnel(_ request: RequestView) -> Bool {
        isTunnel == (request.method.count == 7 && request.method.elementsEqual("CONNECT".utf8))
    }
}
