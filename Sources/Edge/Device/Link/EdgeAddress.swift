package import ApusFleet
import ApusPrimitives

/// `host:port` or `[::1]:port`.
package struct EdgeAddress: Sendable, CustomStringConvertible {
    package let host: String
    package let port: Int
    package let description: String

    package init(_ text: String) throws(EdgeError) {
        guard let address = HostPort(text), HostPort.isHost(address.host) else {
            throw EdgeError(.invalid, "'\(text)' is not host:port, such as 10.0.0.5:7600")
        }
        host = address.host
        port = address.port
        description = text
    }

    package static func list(_ texts: [String]) throws(EdgeError) -> [EdgeAddress] {
        guard !texts.isEmpty else { throw EdgeError(.invalid, "no address of a center or node was given") }
        return try texts.map { text throws(EdgeError) in
            let address = try EdgeAddress(text)
            guard address.port > 0 else { throw EdgeError(.invalid, "'\(text)': cannot connect to port 0") }
            return address
        }
    }
}
