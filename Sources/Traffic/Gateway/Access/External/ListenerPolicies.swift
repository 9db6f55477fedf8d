package import ApusAuthorization
import ApusHTTP
import ApusJSON

package struct ListenerPolicies: Sendable {
    package var authorizers: [String: Authorizer] = [:]
    /// The external authorization services that Istio's `CUSTOM` policies call, by provider name.
    package var providers: [String: ExternalAuthorization] = [:]

    package init() {}

    func filters(on worker: Worker) -> [any RequestFilter] {
        guard !authorizers.isEmpty else { return [] }
        let custom: [PolicyFilter] = providers.sorted { $0.key < $1.key }.map {
            PolicyFilter(
                authorizers: authorizers, provider: ($0.key, ExternalAuthorizationFilter($0.value, worker: worker)))
        }
        return custom + [PolicyFilter(authorizers: authorizers, provider: nil)]
    }

    /// Returns the names of the policies that apply to a listener, as `apus gateway explain` prints them.
    func summary(of listener: String) -> String? {
        guard let authorizer = authorizers[listener] else { return nil }
        // Remove the prefix `istio-system/`, which the gateway adds to policy names for internal use. For example,
        // "AuthorizationPolicy istio-system/shop/admins" becomes "AuthorizationPolicy shop/admins".
        return Set(authorizer.rules.map(\.policy) + authorizer.allowPolicies).sorted().joined(separator: ", ")
            .replacing(" \(MeshWorkload.rootNamespace)/", with: " ")
    }
}

private struct PolicyFilter: RequestFilter {
    let authorizers: [String: Authorizer]
    /// The external authorization service to call for Istio `AuthorizationPolicy`s whose action is `CUSTOM`.
    /// If nil, this filter instead enforces the policies whose action is `DENY` or `ALLOW`.
    let provider: (name: String, filter: ExternalAuthorizationFilter)?

    func inspect(_ request: Request) -> Verdict {
        guard let authorizer = authorizers[request.peer.listener] else { return .pass }
        guard let facts = facts(of: request) else {
            return .reply(
                LocalReply(.badRequest("The method must be in upper case, and the path must be unambiguous.")))
        }
        if let provider {
            let matches = authorizer.customMatches(facts).contains { $0.provider == provider.name }
            return matches ? provider.filter.inspect(request) : .pass
        }
        return authorizer.decide(facts).enforced.isAllowed
            ? .pass : .reply(LocalReply(.forbidden("RBAC: access denied")))
    }

    /// Returns the attributes that policies look at, or nil if the request is malformed. Also normalizes the path.
    private func facts(of request: Request) -> RequestFacts? {
        var described = MeshRequest(request)
        var path: RequestPath?
        if request.head.method == .connect {
            described.http = nil
        } else {
            guard let read = RequestPath(request.target), request.method == request.method.uppercased() else {
                return nil
            }
            if read.isChanged { request.edit(HeadEdits(target: read.normalized + (read.query.map { "?\($0)" } ?? ""))) }
            path = read
        }
        // Istio's `remoteIpBlocks` rule reads the client's address from `X-Forwarded-For`, which a client can forge.
        // Give the policy check an address that cannot be forged instead. The request's real header is not changed.
        var client = MeshVerdict.Admission()
        client.removedHeaders = ["x-forwarded-for"]
        client.addedHeaders = [.init(name: "x-forwarded-for", value: request.provenClientAddress)]
        return RequestFacts(described, path: path, admission: client, trustedProxies: 1)
    }
}
