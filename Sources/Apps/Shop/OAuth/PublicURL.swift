import ApusApp
import ApusGateway
import ArgumentParser
import Foundation
import NIOCore

/// The origin under which clients reach the shop, and so its name as an OAuth issuer. A request's `Host` has no say in it.
struct PublicURL: Sendable {
    private let configured: String
    private let host: String
    /// Set when it picks its own port.
    private let gateway: Gateway?

    init(_ settings: RunSettings, gateway: Gateway? = nil) {
        configured = settings.publicURL ?? AppProcess.url(host: settings.host, port: settings.port)
        host = settings.host
        self.gateway = settings.publicURL == nil && settings.port == 0 ? gateway : nil
    }

    var text: String {
        get async throws {
            try await gateway?.boundAddress.port.map { AppProcess.url(host: host, port: $0) } ?? configured
        }
    }

    static var help: ArgumentHelp {
        ArgumentHelp(
            "The URL under which clients reach the shop; its OAuth issuer.",
            discussion:
                "The same for all its processes. Environment: SHOP_PUBLIC_URL. Default: that of --host and --port.",
            valueName: "url")
    }

    /// - Parameter name: of the flag or variable.
    static func origin(_ text: String, from name: String) throws -> String {
        let pattern = /(https?:\/\/(?:[a-z0-9_.\-]{1,253}|\[[0-9a-f:.]{2,45}\])(?::([0-9]{1,5}))?)\/?/
        guard let match = text.lowercased().wholeMatch(of: pattern), UInt16(match.2 ?? "80") ?? 0 > 0 else {
            throw ValidationError("\(name): '\(text)' is not a URL without a path, such as https://shop.example")
        }
        return String(match.1)
    }
}
