/// What a field of a rule is compared with.
package enum RequestAttribute: Hashable, Sendable {
    case principal, namespace, serviceAccount, trustDomain
    case sourceAddress, remoteAddress, destinationAddress, port
    case host, method, path, requestPrincipal
    /// In lower case.
    case header(String)
    /// The name of a claim, then those nested in it.
    case claim([String])

    var isFreeText: Bool {
        switch self {
        case .path, .requestPrincipal, .header, .claim: true
        default: false
        }
    }

    package var needsHTTP: Bool {
        switch self {
        case .host, .method, .path, .requestPrincipal, .header, .claim: true
        default: false
        }
    }
}
