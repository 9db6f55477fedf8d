import ApusMessaging
import Foundation

/// An `amqp://` or `amqps://` URL, as RabbitMQ's URI specification reads it. The description has no password.
struct AMQPAddress: Sendable, CustomStringConvertible {
    let host: String
    let port: Int
    let user: String
    let password: String
    let virtualHost: String
    let isSecure: Bool
    private(set) var heartbeatSeconds: UInt16 = 15
    /// By the names `cacertfile`, `certfile` and `keyfile`.
    private(set) var files: [String: String] = [:]

    init(_ url: String) throws(MessagingError) {
        guard let parts = URLComponents(string: url.trimmingCharacters(in: .whitespacesAndNewlines)),
            let scheme = parts.scheme?.lowercased(), ["amqp", "amqps"].contains(scheme), parts.fragment == nil,
            let name = parts.host, !name.isEmpty, (1...65535).contains(parts.port ?? 1), parts.path.utf8.count < 256
        else {
            throw MessagingError(
                .invalid, "not a URL like amqp://user:password@host:5672/vhost; percent-encode special characters")
        }
        isSecure = scheme == "amqps"
        (host, port) = (name.trimmingCharacters(in: ["[", "]"]), parts.port ?? (isSecure ? 5671 : 5672))
        (user, password) = (parts.user ?? "guest", parts.password ?? "guest")
        virtualHost = parts.path.count > 1 ? String(parts.path.dropFirst()) : "/"
        for item in parts.queryItems ?? [] {
            if item.name == "heartbeat", let seconds = item.value.flatMap({ UInt16($0) }), seconds > 0 {
                heartbeatSeconds = seconds
            } else if isSecure, ["cacertfile", "certfile", "keyfile"].contains(item.name), let path = item.value {
                files[item.name] = path
            } else {
                throw MessagingError(
                    .invalid,
                    "invalid parameter '\(item.name)' in the URL: use heartbeat (1 to 65535 seconds), and with amqps "
                        + "cacertfile, certfile and keyfile")
            }
        }
    }

    var description: String { "RabbitMQ at \(host):\(port)" }
}
