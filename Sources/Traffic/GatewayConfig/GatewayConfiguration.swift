package import ApusDocuments
package import ApusGateway
package import ApusHTTP
import ApusTraffic

/// The parsed and validated policy files, in any mix of the native, Istio and Gateway API formats.
package struct GatewayConfiguration: Sendable {
    private static let defaultPort = 8080
    /// The default port if there are `Gateway`s, whose ports must not expose mesh routes. Istio's sidecar uses it too.
    private static let meshPort = 15_001

    package private(set) var policy = GatewayPolicy()
    package internal(set) var settings: GatewaySettings
    /// Warnings about settings that are valid, but may not be what the author meant.
    package private(set) var warnings: [String]
    /// The certificates and keys that cannot be read. Listeners and services that need one wait until it appears.
    package let missingSecrets: [String]
    /// The kind of each object that belongs to another product, such as `Deployment`.
    package private(set) var skippedKinds: [String] = []

    /// Parses and validates the files of a gateway, without using the network.
    ///
    /// - Parameters:
    ///   - hasRegistry: whether the names of services are looked up in a registry instead of DNS.
    ///   - mutualTLS: the gateway's identity, if it has joined the mesh.
    ///   - security: without it, Istio's `AuthorizationPolicy` is an error.
    /// - Throws: `PolicyError`.
    package init(
        _ texts: [PolicyText], hasRegistry: Bool = false, mutualTLS: MutualTLS? = nil, security: SecurityParser? = nil
    ) throws {
        let draft = PolicyDraft()
        draft.security = IstioSecurityReader(security)
        draft.site.settings.mutualTLS = mutualTLS
        draft.services.hasRegistry = hasRegistry
        try Self.read(texts, into: draft)
        let defaults = draft.ownListeners.map(\.socket.name) + [SiteSettings.defaultListener]
        policy.listenerPolicies = try draft.security.read(into: draft, defaults: defaults)
        (settings, policy.routes) = (draft.site.settings, draft.routes)
        (warnings, missingSecrets) = (draft.warnings.withoutRepeats, draft.missingSecrets.withoutRepeats)

        var own = draft.ownListeners
        let gateways = draft.listeners.filter(\.isUsed)
        if draft.site.listen.isEmpty, own.isEmpty && gateways.isEmpty || !draft.defaultClaims.isEmpty {
            let port = gateways.isEmpty ? Self.defaultPort : Self.meshPort
            own.insert(ListenerDraft(socket: GatewayListener(name: SiteSettings.defaultListener, port: port)), at: 0)
        }
        for index in own.indices where own[index].socket.servesHTTP { own[index].claims = draft.defaultClaims }
        let file = texts.first?.name ?? ""
        for listener in own + gateways {
            try add(listener.socket, file: file)
            policy.tables[listener.socket.name] = try listener.table(file: file)
            policy.serverNames[listener.socket.name] = listener.serverNameTable
        }
        if let admin = draft.site.admin { try add(admin, file: file) }
        skippedKinds = draft.skipped
        warnings = (warnings + draft.tableWarnings(policy, settings)).withoutRepeats
        if policy.routes.isEmpty, draft.listeners.isEmpty, !skippedKinds.isEmpty {
            warnings.append(
                "\(file): there is no route; \(skippedKinds.withoutRepeats.joined(separator: ", ")) skipped")
        }
    }

    /// Parses the mesh's routes for a sidecar. They apply on each listener of `settings` that has a role.
    ///
    /// - Throws: `PolicyError`.
    package init(_ texts: [PolicyText], sidecar settings: GatewaySettings, namespace: String, labels: [String: String])
        throws
    {
        let (draft, file) = (PolicyDraft(), texts.first?.name ?? "")
        (draft.isSidecar, draft.services.hasRegistry) = (true, true)
        (draft.site.settings, draft.site.namespace, draft.site.labels) = (settings, namespace, labels)
        try Self.read(texts, into: draft)
        guard draft.ownListeners.isEmpty, draft.site.admin == nil else {
            throw PolicyError(
                "'listen', 'tcp' and 'admin' are for a gateway; a sidecar has flags for its ports", file: file)
        }
        (self.settings, policy.routes) = (draft.site.settings, draft.routes)
        (warnings, missingSecrets) = (draft.warnings.withoutRepeats, draft.missingSecrets.withoutRepeats)
        for socket in settings.listeners where socket.role != nil {
            policy.tables[socket.name] = try ListenerDraft(socket: socket, claims: draft.defaultClaims).table(
                file: file)
        }
    }

    private mutating func add(_ socket: GatewayListener, file: String) throws {
        #if os(Linux)
            let other = settings.listeners.first(where: socket.overlaps)
        #else
            // Outside Linux, a socket on one address can share its port with a wildcard socket.
            let other = settings.listeners.first { $0.host == socket.host && $0.overlaps(socket) }
        #endif
        if let other {
            throw PolicyError(
                "the listeners '\(other.name)' and '\(socket.name)' both use \(socket.host):\(socket.port)", file: file)
        }
        settings.listeners.append(socket)
    }

    private static func read(_ texts: [PolicyText], into draft: PolicyDraft) throws {
        var (own, objects) = (NativeReader(draft: draft), [PolicyNode]())
        for text in texts {
            draft.attempt {
                let documents = try PolicyNode.documents(in: text.text, file: text.name)
                // A file that is being saved is empty for a moment. Helm writes one with only a separator and a
                // comment for a template that is turned off.
                guard !documents.isEmpty || texts.count > 1 && text.text.hasPrefix("---") else {
                    throw PolicyError("the file is empty", file: text.name)
                }
                for document in documents {
                    let isObject = try document.entries().contains { ["kind", "apiVersion"].contains($0.name) }
                    if isObject { objects.append(document) } else { try own.readSettings(document) }
                }
            }
        }
        for object in objects { draft.attempt { try draft.add(object) } }
        draft.each(.serviceEntry) { try ServiceEntry.read($0, $1, into: draft) }
        draft.each(.destinationRule) { try DestinationRule.read($0, $1, into: draft) }
        own.readDefaults()
        GatewayAPIReader(draft: draft).read()
        own.readRoutes()
        IstioReader(draft: draft).read()
        draft.warnOfUnusedHealthChecks()
        draft.warnOfUnusedListeners()
        try draft.throwProblems()
        let check = FieldCheck(draft: draft)
        for document in own.documents { check.check(settings: document) }
        check.checkObjects()
    }
}
