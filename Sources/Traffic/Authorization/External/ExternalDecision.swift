/// The response with which an external authorization service has denied a request. The client gets it unchanged.
public struct ExternalResponse: Hashable, Sendable {
    /// Any status from 200 to 599; often a redirect to a sign-in page.
    public var status: Int
    /// The response headers. A name can occur several times.
    public var headers: [MeshVerdict.Admission.Header]
    public var body: [UInt8]
}

/// The header changes that an authorization service requires for a request that it allows.
package struct ExternalGrant: Sendable {
    /// The lowercase names of the headers to remove. They include every name in `added`.
    package var removed: [String] = []
    package var added: [ExternalCheck.Header] = []
    package var clientChanges: [ExternalHeaderChange] = []

    package init() {}

    package func applied(to request: MeshRequest) -> MeshRequest {
        guard let original = request.http?.header, !removed.isEmpty else { return request }
        var request = request
        request.http?.header = { name in
            guard self.removed.contains(name) else { return original(name) }
            let values = self.added.filter { $0.name == name }.map(\.value)
            return values.isEmpty ? nil : values.joined(separator: name == "cookie" ? "; " : ",")
        }
        return request
    }

    /// Combines these changes with ones that apply after them.
    package mutating func merge(_ later: ExternalGrant) {
        added = added.filter { !later.removed.contains($0.name) } + later.added
        removed += later.removed
        clientChanges += later.clientChanges
    }
}

package enum ExternalDecision: Sendable {
    case allow(ExternalGrant)
    case deny(ExternalResponse)
    /// The service could not decide. The client gets this response, unless the check fails open.
    case error(ExternalResponse)
}

extension ExternalCheck {
    /// These headers describe the authorization service's own response, so `*` does not match them.
    private static let ownHeaders: [String] = ["content-*", "date", "server", "via"]
    private static let removalHeader: String = "x-envoy-auth-headers-to-remove"

    /// Returns the decision in the response of an HTTP service, or nil if the service has failed.
    ///
    /// - Parameter headers: with names in lower case.
    package func decision(status: Int, headers: [Header], body: [UInt8]) -> ExternalDecision? {
        guard (200..<500).contains(status) else { return nil }
        let passable = headers.filter { !Self.framing.contains($0.name) && $0.name != Self.removalHeader }
        let isForwardAuth = if case .forwardAuth = style { true } else { false }
        guard status == 200 || isForwardAuth && status < 300 else {
            let names = clientHeadersOnDeny + ["location", "www-authenticate", "content-encoding"]
            return .deny(
                ExternalResponse(
                    status: status, headers: passable.filter { Self.list(names, has: $0.name) }, body: body))
        }
        func selected(by patterns: [String]) -> [Header] {
            passable.filter { header in
                Self.list(
                    patterns.filter { $0 != "*" || !Self.list(Self.ownHeaders, has: header.name) }, has: header.name)
            }
        }
        var grant = ExternalGrant()
        grant.added = selected(by: upstreamHeaders)
        grant.clientChanges = selected(by: clientHeadersOnAllow).map { ExternalHeaderChange(header: $0) }
        grant.removed = grant.added.flatMap { [$0.name, $0.name.replacing("-", with: "_")] }
        if isForwardAuth { grant.removed += upstreamHeaders.map { $0.lowercased() }.filter(Self.credentials.contains) }
        for header in headers where header.name == Self.removalHeader {
            grant.removed += header.value.lowercased().split { $0 == "," || $0 == " " }.map(String.init)
        }
        return .allow(grant)
    }
}
