public import ApusCoordination

/// How a `ServiceClient` writes the calls of declared methods.
public enum RPCWire: String, CaseIterable, Hashable, Sendable {
    /// By the method's own path.
    case rest
    /// JSON-RPC 2.0, by `POST /rpc`.
    case jsonRPC = "json-rpc"
    case grpc
    /// Go's net/rpc, with gob.
    case netRPC = "net-rpc"
    /// The wire between Apus services, and the fastest; a function call when the instance is in this process.
    case frames

    /// In the metadata of an instance, the port where it speaks this wire: "port.grpc".
    public var metadataKey: String { "port.\(rawValue)" }

    /// What an instance says of its ports.
    package static func metadata(port: Int, rpcPort: Int?) -> [String: String] {
        var metadata = [rest.metadataKey: "\(port)", jsonRPC.metadataKey: "\(port)"]
        if let rpcPort {
            for wire in [grpc, netRPC, frames] { metadata[wire.metadataKey] = "\(rpcPort)" }
        }
        return metadata
    }

    /// Where an instance speaks this wire: as its metadata say, or at its one port when they say nothing of any wire. Nil: it does not.
    public func port(of instance: ServiceInstance) -> Int? {
        if let text = instance.metadata[metadataKey] { return UInt16(text).map(Int.init) }
        let saysOthers = Self.allCases.contains { instance.metadata[$0.metadataKey] != nil }
        return saysOthers ? nil : instance.port
    }
}
