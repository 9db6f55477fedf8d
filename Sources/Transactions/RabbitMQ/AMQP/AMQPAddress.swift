import ApusMessaging
import ApusPrimitives
import Foundation

/// An `amqp://` or `amqps://` URL as RabbitMQ's URI specification defines it, extended by a comma-separated list of hosts.
struct AMQPAddress: Sendable {
    private static let maxHosts: Int = 32
    /// The error for an invalid URL. It does not quote the URL, which may contain a password.
    private static let malformed: MessagingError = MessagingError(
        .invalid,
        "not a URL like amqp://user:password@host:5672/vhost, or amqp://user:password@host1,host2/vhost with up to "
            + "\(maxHosts) hosts; percent-encode special characters")

    let hosts: [HostPort]
    let user: String
    let password: String
    let virtualHost: String
    let isSecure: Bool
    let settings: AMQPSettings

    init(_ url: String) throws(MessagingError) {
        let text: String = url.trimmingCharacters(in: .whitespacesAndNewlines)
        guard let match = text.wholeMatch(of: /(?i)(amqps?):\/\/([^\/?#]*@)?([^\/?#]*)(.*)/) else {
            throw Self.malformed
        }
        let (_, scheme, login, list, rest) = match.output
        let names: [Substring] = list.split(separator: ",", omittingEmptySubsequences: false)
        // A second URL in the path would put its password into the name of the virtual host, and so into errors.
        guard names.count <= Self.maxHosts, let parts = URLComponents(string: "amqp://\(login ?? "")host\(rest)"),
            parts.fragment == nil, parts.path.utf8.count < 256, !(list + parts.percentEncodedPath).contains("://")
        else { throw Self.malformed }
        let isSecure: Bool = scheme.lowercased() == "amqps"
        hosts = try names.map { name throws(MessagingError) in try Self.host(name, port: isSecure ? 5671 : 5672) }
        user = parts.user ?? "guest"
        password = parts.password ?? "guest"
        virtualHost = parts.path.count > 1 ? String(parts.path.dropFirst()) : "/"
        self.isSecure = isSecure
        settings = try AMQPSettings(parts.queryItems ?? [], isSecure: isSecure)
    }

    /// Throws if holding a message unacknowledged for `time` would risk the server's `consumer_timeout`.
    func check(holding time: Duration) throws(MessagingError) {
        guard time * 2 > settings.consumerTimeout else { return }
        throw MessagingError(
            .invalid,
            "an ackTimeout or a retry's delay of \(DurationText.rounded(time)) needs "
                + "consumer_timeout=\(2 * time.wholeMilliseconds) or more, in rabbitmq.conf and in the broker's URL")
    }

    private static func host(_ text: Substring, port: Int) throws(MessagingError) -> HostPort {
        guard let parts = URLComponents(string: "amqp://\(text)"), let name = parts.host, !name.isEmpty,
            (1...65535).contains(parts.port ?? port)
        else { throw malformed }
        return HostPort(host: String(HostPort.unbracketed(name[...])), port: parts.port ?? port)
    }
}
