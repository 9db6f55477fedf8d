public import ApusPrimitives
import Foundation

/// One running instance of a service, with what a caller needs to reach it and to balance over it.
public struct ServiceInstance: Hashable, Sendable {
    /// The name of the service; not empty, without "/".
    public var service: String
    /// Unique within the service; not empty, without "/". An instance that starts with the same ID replaces its
    /// predecessor.
    public var id: String
    public var host: String
    /// The port, in 1...65535.
    public var port: Int
    /// The instance's share of the calls, relative to the others; 0...10,000, usually 100.
    public var weight: Int
    /// The location of the instance, such as a data centre or a rack.
    public var zone: String?
    public var metadata: [String: String]
    /// Labels to select instances by.
    public var tags: [String] = []
    public var health = InstanceHealth.passing
    /// Whether the instance is finishing its calls and accepts no new ones.
    public var isDraining = false

    public init(
        service: String, id: String, host: String, port: Int, weight: Int = 100, zone: String? = nil,
        metadata: [String: String] = [:]
    ) {
        self.service = service
        self.id = id
        self.host = host
        self.port = port
        self.weight = weight
        self.zone = zone
        self.metadata = metadata
    }

    /// Whether it gets calls: it is neither critical nor draining.
    public var isAvailable: Bool { health != .critical && !isDraining }

    /// The prefix of the keys of all instances.
    package static let keyPrefix: Bytes = "apus/services/"

    /// `apus/services/<service>/<id>`
    public var key: Bytes { Self.keyPrefix + Bytes("\(service)/\(id)") }
}

extension ServiceInstance: Codable {
    private enum CodingKeys: String, CodingKey {
        case service, id, host, port, weight, zone, metadata, tags, health, draining
    }

    /// Only `service`, `id`, `host` and `port` are required.
    public init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        self.init(
            service: try container.decode(String.self, forKey: .service),
            id: try container.decode(String.self, forKey: .id),
            host: try container.decode(String.self, forKey: .host),
            port: try container.decode(Int.self, forKey: .port),
            weight: try container.decodeIfPresent(Int.self, forKey: .weight) ?? 100,
            zone: try container.decodeIfPresent(String.self, forKey: .zone),
            metadata: try container.decodeIfPresent([String: String].self, forKey: .metadata) ?? [:])
        // Entries written by other programs may use these names for something else.
        tags = (try? container.decodeIfPresent([String].self, forKey: .tags)) ?? []
        health = (try? container.decodeIfPresent(InstanceHealth.self, forKey: .health)) ?? .passing
        isDraining = (try? container.decodeIfPresent(Bool.self, forKey: .draining)) ?? false
    }

    /// Omits `zone`, `tags`, `health` and `draining` where they have their defaults.
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(service, forKey: .service)
        try container.encode(id, forKey: .id)
        try container.encode(host, forKey: .host)
        try container.encode(port, forKey: .port)
        try container.encode(weight, forKey: .weight)
        try container.encodeIfPresent(zone, forKey: .zone)
        try container.encode(metadata, forKey: .metadata)
        if !tags.isEmpty { try container.encode(tags, forKey: .tags) }
        if health != .passing { try container.encode(health, forKey: .health) }
        if isDraining { try container.encode(true, forKey: .draining) }
    }
}

extension ServiceInstance {
    /// The validation error, or nil if the instance is valid.
    package var problem: String? {
        if service.isEmpty || service.utf8.contains(UInt8(ascii: "/")) { return "service name \"\(service)\"" }
        if id.isEmpty || id.utf8.contains(UInt8(ascii: "/")) { return "id \"\(id)\"" }
        if host.isEmpty { return "host \"\"" }
        if !(1...65535).contains(port) { return "port \(port)" }
        if !(0...10_000).contains(weight) { return "weight \(weight)" }
        return nil
    }

    /// Returns the JSON to store. Equal instances always give the same bytes.
    func encoded() throws -> Bytes {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return Bytes(try encoder.encode(self))
    }

    /// Returns nil for an entry without a port, which Consul's clients may register but which cannot be called.
    ///
    /// - Throws: when these bytes are not a valid instance for `key`.
    init?(decoding value: Bytes, under key: Bytes) throws {
        self = try JSONDecoder().decode(ServiceInstance.self, from: Data(value.array))
        if port == 0 { return nil }
        if let problem {
            throw CoordinationError(.invalidRequest, "invalid \(problem)")
        }
        guard self.key == key else {
            throw CoordinationError(.invalidRequest, "the value belongs to the key \(self.key)")
        }
    }
}
