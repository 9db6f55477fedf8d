public import ApusCoordination

/// The protocol that a `ServiceClient` uses to call an `RPCMethod`.
public enum RPCWire: String, CaseIterable, Hashable, Sendable {
    /// JSON over HTTP, at the method's REST route.
    case rest
    /// JSON-RPC 2.0, by `POST /rpc`. The host needs `HostSettings.servesJSONRPC`.
    case jsonRPC = "json-rpc"
    case grpc
    /// Go's net/rpc, with gob.
    case netRPC = "net-rpc"
    /// Apus's own binary protocol, which is the fastest. With this protocol, a unary call to a service in the same
    /// process skips the network, unless `ServiceClientSettings.callsInProcess` is off.
    case frames

    /// The key of this protocol's port in an instance's metadata, such as "port.grpc".
    package var metadataKey: String { "port.\(rawValue)" }

    package static func metadata(port: Int, rpcPort: Int?, hasJSONRPC: Bool) -> [String: String] {
        var metadata = [rest.metadataKey: "\(port)"]
        if hasJSONRPC { metadata[jsonRPC.metadataKey] = "\(port)" }
        if let rpcPort {
            for wire in [grpc, netRPC, frames] { metadata[wire.metadataKey] = "\(rpcPort)" }
        }
        return metadata
    }

    /// Returns the instance's port for this protocol, or nil if it has none. An instance whose metadata lists no
    /// protocols is assumed to serve all of them on its main port.
    public func port(of instance: ServiceInstance) -> Int? {
        if let text = instance.metadata[metadataKey] { return UInt16(text).map(Int.init) }
        let saysOthers = Self.allCases.contains { instance.metadata[$0.metadataKey] != nil }
        return saysOthers ? nil : instance.port
    }
}
