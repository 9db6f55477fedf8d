import ApusDocuments
import ApusGateway

extension RouteOptions {
    /// Reads `access` on top of what is inherited from the top level.
    ///
    /// - Parameter route: the route's match, which distinguishes unnamed rate limits; empty at the top level.
    mutating func readAccess(_ fields: PolicyFields, route: String) throws {
        guard let node = fields["access"] else { return }
        var policy = access ?? AccessPolicy()
        if node.isScalar {
            try node.choice(["public": ()])
            policy.credentials = nil
            policy.external = []
        } else {
            try node.accessFields { try policy.read($0, route: route) }
        }
        access = policy
    }
}

extension AccessPolicy {
    fileprivate mutating func read(_ fields: PolicyFields, route: String) throws {
        addresses.allow = try fields["allow"]?.networks() ?? addresses.allow
        addresses.deny += try fields["deny"]?.networks() ?? []
        addresses.trustedProxies = try fields["trustedProxies"]?.networks() ?? addresses.trustedProxies
        rateLimits += try fields.list("rateLimit").map { try $0.accessFields { try RateLimit($0, route: route) } }
        // `NativeReader.readExternal` reads this field later.
        fields.ignore("external")
        if try fields["public"]?.choice(["true": true]) == true {
            for key in CredentialRules.keys { try fields.allowOne(of: "public", key) }
            credentials = nil
            external = []
        } else if let first = CredentialRules.keys.compactMap({ fields[$0] }).first {
            guard credentials != nil || fields["jwt"] != nil || fields["apiKeys"] != nil else {
                throw first.error("needs 'jwt' or 'apiKeys', here or at the top level")
            }
            credentials = credentials ?? CredentialRules()
            try credentials?.read(fields)
        }
    }
}

extension RateLimit {
    fileprivate init(_ fields: PolicyFields, route: String) throws {
        let key: Key? = try fields["by"].map { node in
            guard node.isScalar else { return try node.fields { .header(try $0.require("header").token()) } }
            return try node.choice(["address": Key.address, "user": .user])
        }
        try self.init(
            fields["name"]?.token() ?? "", requests: fields.require("requests").int(in: Self.counts),
            per: fields["per"]?.duration() ?? .seconds(1), burst: fields["burst"]?.int(in: Self.counts), by: key,
            isShared: fields["shared"]?.bool() ?? false)
        if name.isEmpty { name = "\(route): \(summary)" }
    }
}

extension GatewayListener {
    /// Reads `true`, `false`, or the balancers as `from`.
    mutating func readProxyProtocol(_ node: PolicyNode) throws {
        expectsProxyProtocol = try !node.isScalar || node.bool()
        guard !node.isScalar else { return }
        proxyProtocolSources = try node.fields { try $0.require("from").networks() }
        guard !proxyProtocolSources.isEmpty else { throw node.error("'from' needs at least one address or network") }
    }
}

extension PolicyNode {
    func accessFields<Result>(_ read: (PolicyFields) throws -> Result) throws -> Result {
        try locating { try fields(read) }
    }

    fileprivate func networks() throws -> [IPNetwork] {
        try list().map { node in try node.locating { try IPNetwork(node.string()) } }
    }
}
