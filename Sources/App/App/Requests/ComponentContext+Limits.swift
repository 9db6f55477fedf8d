import ApusPrimitives

extension ComponentContext {
    /// Sets the limits of a method that this component exposes. They apply to clients, and not to peers.
    ///
    /// - Parameters:
    ///   - maxBodyBytes: 0 to 2^30, or nil for the limit of the port. A longer input gets 413.
    ///   - timeout: at least 1 ms, or nil for the timeout of the port. It includes the upload. A slower request gets 504.
    ///   - rate: for each user or anonymous address, at all replicas together. Further requests get 429, and never wait.
    ///   - ignoresUnknownMembers: whether JSON may have members that the input lacks. Otherwise they get 422.
    ///   - ignoresEmptyParameters: whether a GET takes `?limit=` for a missing member, as a form's blank field needs.
    ///     Otherwise it gets 422. A `String` is empty either way.
    public func configure<Input, Output>(
        _ method: RPCMethod<Input, Output>, maxBodyBytes: Int? = nil, timeout: Duration? = nil,
        rate: RateLimiter.Configuration? = nil, ignoresUnknownMembers: Bool = false,
        ignoresEmptyParameters: Bool = false
    ) {
        let rule = RequestLimit.Rule(
            name: method.signature.name, maxBodyBytes: maxBodyBytes, timeoutMilliseconds: timeout?.milliseconds,
            rate: rate, ignoresUnknownMembers: ignoresUnknownMembers,
            ignoresEmptyParameters: ignoresEmptyParameters ? true : nil)
        add(rule, at: RequestRules.key(method.signature.restMethod, method.signature.restPath))
    }

    /// Sets the limits of a plain route of this component, such as "PUT /photos/{id}", like those of a method.
    public func configure(
        _ route: String, maxBodyBytes: Int? = nil, timeout: Duration? = nil, rate: RateLimiter.Configuration? = nil
    ) {
        let rule = RequestLimit.Rule(
            name: route, maxBodyBytes: maxBodyBytes, timeoutMilliseconds: timeout?.milliseconds, rate: rate)
        add(rule, at: RequestRules.key(Self.split(route).method, Self.split(route).path))
    }

    static func split(_ route: String) -> (method: String, path: String) {
        (String(route.prefix { $0 != " " }), String(route.drop { $0 != "/" }))
    }

    private func add(_ rule: RequestLimit.Rule, at route: String) {
        let limit = RequestLimit(rule, at: route, in: environment)
        declare("the limits of \(route)") { $0.limits.append(limit) }
    }

    /// Puts the limits around the exposed methods and the routes.
    func applyRequestRules() throws {
        var exposed: [RPCService] = parts.exposed
        for limit in parts.limits {
            let (name, bytes): (String, Int?) = (limit.rule.name, limit.rule.maxBodyBytes)
            if plainRoutes.contains(where: { RequestRules.key($0.method, $0.path) == limit.route }) {
                limitRoute(by: limit)
            } else if parts.audiences[name] == nil {
                throw AppError("\(instance.component) has no exposed method or plain route '\(name)'")
            }
            guard (0...1 << 30).contains(bytes ?? 0), limit.rule.timeoutMilliseconds ?? 1 > 0 else {
                throw AppError("'\(name)' needs a body limit of 0 to 2^30 bytes, and a timeout of at least 1 ms")
            }
            let isStrict: Bool = limit.rule.ignoresUnknownMembers != true
            let ignoresEmpty: Bool = limit.rule.ignoresEmptyParameters == true
            exposed = exposed.map {
                $0.limiting(name, by: limit, maxBytes: bytes, isStrict: isStrict, ignoresEmptyParameters: ignoresEmpty)
            }
            guard partition != nil else { continue }
            // The private ports get the requests for partitions, whose encoding may be longer than the client's.
            hostSettings.maxBodyBytes = max(hostSettings.maxBodyBytes, 2 * (bytes ?? 0))
            hostSettings.requestTimeout = max(hostSettings.requestTimeout, limit.timeout ?? .zero)
        }
        declare { $0.exposed = exposed }
        declare { $0.methods += $0.limits.compactMap(\.counter) }
    }
}
