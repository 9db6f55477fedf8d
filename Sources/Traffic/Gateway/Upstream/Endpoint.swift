import ApusCoordination
import ApusHTTP
import ApusPrimitives
import NIOCore

/// One instance of a service as one event loop sees it: where it is, and its idle connections. Stays on its event loop.
final class Endpoint {
    /// Its weight and what is known about it may change while it runs; where it is does not.
    private(set) var target: UpstreamTarget
    /// Nil when the host is a name that has not been resolved.
    let address: SocketAddress?
    /// The SPIFFE id that it is registered with. All its connections were made for this one.
    let identity: String?
    /// Whether it is a sidecar, to which another one sends all requests by HTTP/2: many then share a write.
    private(set) var isMultiplexed: Bool
    /// Gone from the directory: its connections are not kept any more.
    private(set) var isRemoved = false
    /// The longest idle first.
    private var idle: [UpstreamHandler] = []
    /// The HTTP/2 connections that take further streams.
    var multiplexed: [HTTP2UpstreamHandler] = []
    /// Nil unless an HTTP/2 connection is being opened.
    var awaitingHTTP2: [Exchange]?

    init(_ target: UpstreamTarget) {
        let instance: ServiceInstance = target.instance
        self.target = target
        address = try? SocketAddress(ipAddress: target.address?.description ?? instance.host, port: instance.port)
        identity = instance.metadata[MutualTLS.metadataKey]
        isMultiplexed = instance.metadata[SidecarHalf.multiplexingKey] == "true"
    }

    var instance: ServiceInstance { target.instance }
    var idleCount: Int { idle.count + multiplexed.count { $0.idleSince != nil } }
    var hasIdle: Bool { !idle.isEmpty }

    var authority: String {
        // The colons of an IPv6 address would be taken for that before the port.
        HostPort(host: instance.host, port: instance.port).description
    }

    /// Takes over what the directory now says about the same process.
    /// - Returns: false when it is about another one.
    func update(_ next: UpstreamTarget) -> Bool {
        let new: ServiceInstance = next.instance
        guard new.id == instance.id, new.host == instance.host, new.port == instance.port,
            next.address == target.address, new.metadata[MutualTLS.metadataKey] == identity
        else { return false }
        target = next
        isMultiplexed = new.metadata[SidecarHalf.multiplexingKey] == "true"
        return true
    }

    /// The connection that was used last, as it is the least likely to be closed by the instance.
    func takeIdle(notIdleSince limit: NIODeadline) -> UpstreamHandler? {
        guard let last = idle.last, last.idleSince >= limit else { return nil }
        idle.removeLast()
        return last
    }

    func keep(_ connection: UpstreamHandler, atMost limit: Int, at now: NIODeadline) {
        guard !isRemoved, idle.count < limit else { return connection.close() }
        connection.idleSince = now
        idle.append(connection)
    }

    /// A kept connection was closed by the instance.
    func forget(_ connection: UpstreamHandler) {
        idle.removeAll { $0 === connection }
    }

    func closeOldest() {
        if hasIdle { idle.removeFirst().close() }
    }

    func closeIdle(since limit: NIODeadline) {
        for connection in multiplexed where connection.idleSince ?? limit < limit { connection.retire() }
        guard let first = idle.first, first.idleSince < limit else { return }
        let kept = idle.firstIndex { $0.idleSince >= limit } ?? idle.endIndex
        let old = idle[..<kept]
        idle.removeFirst(kept)
        for connection in old { connection.close() }
    }

    func remove() {
        isRemoved = true
        let all = idle
        idle = []
        for connection in all { connection.close() }
        for connection in multiplexed { connection.retire() }
    }
}
