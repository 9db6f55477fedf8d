import ApusCoordination
import ApusPrimitives

/// One endpoint of a pool: an instance, or one of the addresses of an instance whose host is a DNS name.
struct UpstreamTarget: Hashable {
    /// The instance. It keeps its DNS name after resolution, because the `Host` header and TLS need the name.
    var instance: ServiceInstance
    /// The address that the name resolved to; nil if the host is not a DNS name.
    var address: IPAddress?
    /// An IPv6 address of the same name, which is tried when the connection to an IPv4 `address` fails.
    var fallback: IPAddress?
    /// Whether this is a placeholder for the addresses of a name whose first lookup has not ended.
    var isPending: Bool = false
    /// Whether the endpoint may get requests according to its health check.
    var isReady: Bool = true

    var id: String { instance.id + suffix }

    /// The key that identifies the endpoint across pools and reloads, as in `10.0.0.1:80` or `api.example:80@10.0.0.1`.
    var location: String { HostPort(host: instance.host, port: instance.port).description + suffix }

    private var suffix: String { address.map { "@\($0)" } ?? "" }
}
