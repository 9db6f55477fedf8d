import ApusMessaging
import Foundation

/// The query parameters of a URL: those of RabbitMQ's Erlang client, and `consumer_timeout`.
struct AMQPSettings: Sendable {
    enum Mechanism: String {
        case plain = "PLAIN"
        case amqPlain = "AMQPLAIN"
        case external = "EXTERNAL"
    }

    private static let disabledServerName: String = "disable"

    /// 0 disables heartbeats.
    private(set) var heartbeatSeconds: Int = 15
    /// The limit for connecting to one host and logging in; nil for the defaults.
    private(set) var connectionTimeout: Duration?
    /// 0 accepts the server's limit.
    private(set) var maxChannels: Int = 0
    /// The server's `consumer_timeout`, which AMQP cannot query.
    private(set) var consumerTimeout: Duration = .seconds(1800)
    private(set) var authorityFile: String?
    private(set) var certificateFile: String?
    private(set) var keyFile: String?
    private(set) var keyPassphrase: String?
    private(set) var verifiesPeer: Bool = true
    private var serverName: String?
    private var chosenMechanisms: [Mechanism] = []

    init(_ items: [URLQueryItem], isSecure: Bool) throws(MessagingError) {
        for item in items where !item.name.isEmpty {
            if try read(item) { continue }
            guard try readTLS(item) else {
                throw item.invalid(
                    "use heartbeat, connection_timeout, channel_max, auth_mechanism or consumer_timeout, and with amqps "
                        + "cacertfile, certfile, keyfile, password, verify or server_name_indication")
            }
            guard isSecure else { throw item.invalid("it needs amqps://") }
        }
    }

    /// The SASL mechanisms, in the order of preference.
    var mechanisms: [Mechanism] { chosenMechanisms.isEmpty ? [.plain, .amqPlain] : chosenMechanisms }

    var verifiesHostName: Bool { serverName != Self.disabledServerName }

    /// Returns the name to send in the TLS handshake, and to expect in the certificate.
    func serverName(of host: String) -> String? { verifiesHostName ? serverName ?? host : nil }

    /// Returns false for a parameter that it does not know.
    private mutating func read(_ item: URLQueryItem) throws(MessagingError) -> Bool {
        switch item.name {
        case "heartbeat": heartbeatSeconds = try item.number(upTo: Int(UInt16.max), of: "seconds")
        case "channel_max": maxChannels = try item.number(upTo: Int(UInt16.max), of: "channels")
        case "consumer_timeout": consumerTimeout = .milliseconds(try item.number(upTo: .max, of: "milliseconds"))
        case "connection_timeout":
            let milliseconds: Int = try item.number(upTo: Int(Int32.max), of: "milliseconds")
            connectionTimeout = milliseconds == 0 ? nil : .milliseconds(milliseconds)
        case "auth_mechanism":
            guard let mechanism = Mechanism(rawValue: item.value?.uppercased() ?? "") else {
                throw item.invalid("use plain, amqplain or external")
            }
            chosenMechanisms.append(mechanism)
        // `frame_max` is accepted but ignored, because the headers of a message must fit into one frame.
        case "frame_max": _ = try item.number(upTo: Int(UInt32.max), of: "bytes")
        default: return false
        }
        return true
    }

    /// Returns false for a parameter that it does not know.
    private mutating func readTLS(_ item: URLQueryItem) throws(MessagingError) -> Bool {
        switch item.name {
        case "cacertfile": authorityFile = try item.text()
        case "certfile": certificateFile = try item.text()
        case "keyfile": keyFile = try item.text()
        case "password": keyPassphrase = try item.text()
        case "server_name_indication": serverName = try item.text()
        case "verify":
            guard item.value == "verify_peer" || item.value == "verify_none" else {
                throw item.invalid("use verify_peer or verify_none")
            }
            verifiesPeer = item.value == "verify_peer"
        // These adjust Erlang's TLS library. Ours accepts long chains and wildcards, and always requires a certificate.
        case "depth", "customize_hostname_check", "fail_if_no_peer_cert": break
        default: return false
        }
        return true
    }
}

extension URLQueryItem {
    fileprivate func invalid(_ advice: String) -> MessagingError {
        MessagingError(.invalid, "invalid parameter '\(name)' in the URL: \(advice)")
    }

    fileprivate func text() throws(MessagingError) -> String {
        guard let value, !value.isEmpty else { throw invalid("it has no value") }
        return value
    }

    fileprivate func number(upTo limit: Int, of unit: String) throws(MessagingError) -> Int {
        guard let number = value.flatMap({ Int($0) }), (0...limit).contains(number) else {
            throw invalid("use 0 to \(limit) \(unit)")
        }
        return number
    }
}
