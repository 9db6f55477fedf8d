import ApusHTTP
import ApusPrimitives
import NIOCore

// These properties describe the original client, even behind a trusted proxy, while `peer` describes the connection.
extension Request {
    var clientAddress: String { forwarded?.address?.description ?? peer.address }

    var isSecure: Bool { forwarded?.isSecure ?? (peer.isTLS || peer.proxied?.isTLS == true) }

    /// The host that the client asked for, including any non-default port.
    var clientAuthority: String {
        let sent = received ?? head
        let authority = forwarded?.authority ?? (sent.authority ?? sent.host).map(sent.text) ?? ""
        guard let port = forwarded?.port, !authority.isEmpty else { return authority }
        return String(HostPort.split(authority[...]).host) + (port == defaultPort ? "" : ":\(port)")
    }

    var serverPort: Int {
        guard forwarded != nil else {
            return peer.proxied.map { Int($0.destinationPort) } ?? peer.localSocket?.port ?? peer.port
        }
        return HostPort.split(clientAuthority[...]).port.flatMap { Int($0) } ?? defaultPort
    }

    /// The `X-Forwarded-For` value for the service. It is one header line, since many frameworks read only one line.
    var forwardedFor: String {
        let kept = trustsForwarded ? headers("x-forwarded-for").filter { !$0.isEmpty } : []
        // If the route sets the header, send exactly that value, without appending the peer.
        if editsForwardedFor, !kept.isEmpty { return kept.joined(separator: ", ") }
        let before = kept.isEmpty && isFromTrustedProxy && !editsForwardedFor ? forwarded?.hops ?? [] : kept
        return (before + [peer.address]).joined(separator: ", ")
    }

    var editsForwardedFor: Bool { editedNames.contains("x-forwarded-for") }

    private var defaultPort: Int { isSecure ? 443 : 80 }
}
