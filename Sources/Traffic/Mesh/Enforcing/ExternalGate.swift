import ApusAuthorization

/// The `CUSTOM` policies of a workload, with the providers that they name.
struct ExternalGate: Sendable {
    /// The providers by name. A policy whose provider is missing denies the requests that it matches.
    let providers: [String: ExtensionProvider]
    /// The provider names that policies use, but that are not defined.
    let missing: [String]
    private let authorizer: Authorizer
    private let reserving: [ExternalCheck]

    /// Returns nil for a workload without such policies.
    init?(_ policies: [MeshPolicy], authorizer: Authorizer) {
        guard !authorizer.providerNames.isEmpty else { return nil }
        let used = policies.flatMap { $0.providers ?? [] }.filter { authorizer.providerNames.contains($0.name) }
        self.authorizer = authorizer
        providers = Dictionary(used.map { ($0.name, $0) }) { first, _ in first }
        missing = authorizer.providerNames.filter { name in !used.contains { $0.name == name } }
        reserving = used.map(\.check).filter { !$0.reservedHeaders.isEmpty }
    }

    /// Returns whether `removingForged` needs `headerNames`, which the request does not have.
    func lacksHeaderNames(_ request: MeshRequest) -> Bool {
        !reserving.isEmpty && request.http.map { $0.headerNames == nil } == true
    }

    /// Returns changes that remove the headers that only a provider may set. They apply to unchecked requests too.
    func removingForged(from request: MeshRequest) -> ExternalGrant {
        var grant = ExternalGrant()
        guard !reserving.isEmpty, let http = request.http else { return grant }
        let names = http.headerNames?() ?? reserving.flatMap(\.reservedHeaders).filter { !$0.contains("*") }
        grant.removed = names.filter { name in reserving.contains { $0.reserves(name) } }
        return grant
    }

    /// Returns the providers that must allow a request. A malformed one is rejected later, and needs none.
    func matches(_ request: MeshRequest, trustedProxies: Int) -> [Authorizer.CustomMatch] {
        let path = request.http?.normalizedPath
        guard request.http == nil || path != nil else { return [] }
        return authorizer.customMatches(RequestFacts(request, path: path, trustedProxies: trustedProxies))
    }
}

extension ExternalCheck.Subject {
    /// Describes a request by its normalized path, which is the one that the workload gets.
    init(_ request: MeshRequest, for check: ExternalCheck, trustedProxies: Int) {
        var request = request
        var headers: [ExternalCheck.Header] = []
        if let http = request.http {
            if let path = http.normalizedPath {
                request.http?.path = path.normalized + (path.query.map { "?\($0)" } ?? "")
            }
            let names = (http.headerNames?() ?? []) + check.requestHeaders.map { $0.lowercased() }
            for name in Set(names).sorted() where name.replacing("_", with: "-") != "x-forwarded-client-cert" {
                if let value = http.header(name) { headers.append(.init(name: name, value: value)) }
            }
            if let id = request.principal { headers.append(.init(name: "x-forwarded-client-cert", value: "URI=\(id)")) }
        }
        // A gateway that terminated the client's TLS says so in this header. The mesh's own TLS does not count.
        let isTrusted = request.principal != nil || trustedProxies > 0
        let schemes = request.http?.header("x-forwarded-proto")?.lowercased().split { $0 == "," || $0 == " " } ?? []
        let scheme = schemes.suffix(max(1, trustedProxies)).first
        self.init(
            request, scheme: isTrusted && (scheme == "https" || scheme == "wss") ? "https" : "http", headers: headers)
    }
}

extension MeshVerdict {
    /// Returns this verdict combined with the header changes that `grant` made before it.
    func after(_ grant: ExternalGrant) -> MeshVerdict {
        guard case .allow(var admission) = self else { return self }
        admission.addedHeaders =
            grant.added.filter { !admission.removedHeaders.contains($0.name) } + admission.addedHeaders
        admission.removedHeaders += grant.removed
        admission.responseChanges = grant.clientChanges
        return .allow(admission)
    }
}
