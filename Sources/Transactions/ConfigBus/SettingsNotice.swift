import ApusCoordination
import ApusMessaging
import ApusPrimitives
import ApusRabbitMQ

/// A message on the exchange `apus.config`: all settings of an application, or a request for them. Each is complete and
/// receivers keep the newest, so loss, duplicates and reordering do no harm.
struct SettingsNotice: Codable {
    static let exchange = "apus.config"
    static let requests = "request"

    var scope: ConfigScope
    /// The settings, or nil in a request.
    var folder: SettingsFolder?

    /// Uses a checksum, as names can exceed a routing key's length or contain wildcards. Receivers compare the scope.
    static func routingKey(of scope: ConfigScope) -> String {
        "settings.\(CRC32C.checksum(ConfigLayout.folder(of: scope).utf8))"
    }

    func send(over broker: RabbitMQBroker) async throws {
        let key = folder == nil ? Self.requests : Self.routingKey(of: scope)
        try await broker.broadcast(Message(busPayload: self), exchange: Self.exchange, routingKey: key)
    }
}

extension Message {
    init(busPayload: some Encodable) throws {
        self.init(body: try ConfigLayout.encode(busPayload).array, headers: ["content-type": "application/json"])
    }

    func busPayload<Value: Decodable>(_ type: Value.Type) -> Value? { ConfigLayout.decode(Bytes(body)) }
}
