import ApusCoordination
import ApusPrimitives

/// One endpoint of a pool: an instance, or one of the addresses of an instance whose host is a DNS name.
struct UpstreamTarget: Hashable {
    /// Its host remains the name, for `Host`, SNI and the certificate check.
    var instance: ServiceInstance
    /// The address that the name resolved to; nil if the host is no name.
    var address: IPAddress?
    /// An IPv6 address of the same name, which is tried when the connection to an IPv4 `address` fails.
    var fallback: IPAddress?
    /// Whether it stands in for the addresses of a name whose first lookup has not ended.
    var isPending: Bool = false
    /// False while a health check keeps requests away from it.
    var isReady: Bool = true

    var id: String { instance.id + suffix }

    /// Identifies it across pools and reloads, as in `10.0.0.1:80` or `api.example:80@10.0.0.1`.
    var location: String { HostPort(host: instance.host, port: instance.port).description + suffix }

    private var suffix: String { address.map { "@\($0)" } ?? "" }
}
