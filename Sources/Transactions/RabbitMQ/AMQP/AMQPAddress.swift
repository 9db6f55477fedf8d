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
    /// The server's `consumer_timeout`, which AMQP cannot ask for.
    private var consumerTimeout = Duration.seconds(1800)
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
            } else if item.name == "consumer_timeout", let milliseconds = item.value.flatMap({ UInt64($0) }) {
                consumerTimeout = .milliseconds(milliseconds)
            } else if isSecure, ["cacertfile", "certfile", "keyfile"].contains(item.name), let path = item.value {
                files[item.name] = path
            } else {
                throw MessagingError(
                    .invalid,
                    "invalid parameter '\(item.name)' in the URL: use heartbeat (1 to 65535 seconds), "
                        + "consumer_timeout (milliseconds), and with amqps cacertfile, certfile and keyfile")
            }
        }
    }

    /// Refuses to keep a message unacknowledged for so long that the server would end its consumer.
    func check(holding time: Duration) throws(MessagingError) {
        guard time * 2 > consumerTimeout else { return }
        throw MessagingError(
            .invalid,
            "an ackTimeout or a retry's delay of \(time) needs consumer_timeout=\(2 * time.wholeMilliseconds) or more, "
                + "in rabbitmq.conf and in the broker's URL")
    }

    var description: String { "RabbitMQ at \(host):\(port)" }
}
