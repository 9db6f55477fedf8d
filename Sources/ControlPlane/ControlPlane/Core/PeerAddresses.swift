import ApusPrimitives
import ApusResilience
import Foundation
import Logging
import NIOCore
import NIOPosix

/// Compares lists of peer URLs as etcd does (`urlsEqual` in `pkg/netutil`). It ignores order, case and differences in
/// IPv6 notation, and treats a host name as equal to the IP addresses that it resolves to.
struct PeerAddresses: Sendable {
    struct Unknown: Error, CustomStringConvertible {
        let description: String
    }

    private let resolve: @Sendable (String) async throws -> Set<String>
    /// The time until which failed DNS lookups are retried. A machine may start before its name server does.
    private let end: ContinuousClock.Instant
    private let logger: Logger

    init(
        timeout: Duration, logger: Logger,
        resolve: @escaping @Sendable (String) async throws -> Set<String> = lookUp
    ) {
        self.resolve = resolve
        end = .now + timeout
        self.logger = logger
    }

    /// Returns the index of the list in `lists` that is equivalent to `urls`, or nil if there is none. Host names are
    /// resolved only if no list matches as text.
    ///
    /// - Throws: `ControlPlaneError` `.badSettings` if a name is still unresolved at the deadline; `CancellationError`.
    func position(of urls: [String], in lists: [[String]]) async throws -> Int? {
        let urls = try urls.map { url throws(ControlPlaneError) in try ServiceURL(url) }
        let lists = try lists.map { try $0.map { url throws(ControlPlaneError) in try ServiceURL(url) } }
        let forms = urls.map(\.canonicalForm).sorted()
        if let found = lists.firstIndex(where: { $0.map(\.canonicalForm).sorted() == forms }) { return found }
        while true {
            var names: [String: Result<Set<String>, any Error>] = [:]
            for name in (urls + lists.flatMap { $0 }).filter({ !$0.isUnix && $0.addresses == nil }).map(\.host)
            where names[name] == nil {
                do { names[name] = .success(try await resolve(name)) } catch { names[name] = .failure(error) }
            }
            let found = lists.firstIndex { list in
                Self.areSame(urls, list) { $0.addresses ?? (try? names[$0.host]?.get()) ?? [] }
            }
            if let found { return found }
            let unknown = names.sorted { $0.key < $1.key }.compactMap {
                name, result -> (name: String, error: any Error)? in
                if case .failure(let error) = result { (name, error) } else { nil }
            }.first
            guard let unknown else { return nil }
            guard ContinuousClock.now < end else {
                throw ControlPlaneError(
                    .badSettings,
                    "\(unknown.name) cannot be resolved, so it cannot be compared with the other peer URLs",
                    cause: unknown.error)
            }
            logger.warning(
                "cannot resolve a name yet",
                metadata: ["name": "\(unknown.name)", "reason": "\(ErrorText.describe(unknown.error))"])
            try await TimeSource.continuous.sleep(for: .milliseconds(500))
        }
    }

    private static func areSame(
        _ some: [ServiceURL], _ others: [ServiceURL], addresses: (ServiceURL) -> Set<String>
    ) -> Bool {
        guard some.count == others.count else { return false }
        var rest = others
        return some.allSatisfy { url in
            let match = rest.firstIndex { other in
                other.canonicalForm == url.canonicalForm
                    || other.scheme == url.scheme && other.port == url.port && !url.isUnix
                        && !addresses(other).isDisjoint(with: addresses(url))
            }
            if let match { rest.remove(at: match) }
            return match != nil
        }
    }

    static func lookUp(_ name: String) async throws -> Set<String> {
        try await NIOThreadPool.singleton.runIfActive {
            var hints = addrinfo()
            hints.ai_socktype = SocketType.stream
            var first: UnsafeMutablePointer<addrinfo>?
            let status = getaddrinfo(name, nil, &hints, &first)
            guard status == 0 else { throw Unknown(description: String(cString: gai_strerror(status))) }
            defer { freeaddrinfo(first) }
            var addresses: Set<String> = []
            var next = first
            while let entry = next?.pointee {
                var text = [CChar](repeating: 0, count: Int(NI_MAXHOST))
                if getnameinfo(
                    entry.ai_addr, entry.ai_addrlen, &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST) == 0
                {
                    addresses.insert(
                        String(decoding: text.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self))
                }
                next = entry.ai_next
            }
            return addresses
        }
    }
}

extension ServiceURL {
    /// The canonical addresses of an IP literal or `localhost`; nil for other names.
    fileprivate var addresses: Set<String>? {
        if host.lowercased() == "localhost" { return ["127.0.0.1", "::1"] }
        guard let address = (try? SocketAddress(ipAddress: host, port: 0))?.ipAddress else { return nil }
        // Convert an IPv4-mapped IPv6 address, such as ::ffff:10.0.0.1, to plain IPv4.
        return [address.hasPrefix("::ffff:") && address.contains(".") ? String(address.dropFirst(7)) : address]
    }

    var canonicalForm: String {
        if isUnix { return description }
        let name = host.hasSuffix(".") ? String(host.dropLast()) : host
        return "\(scheme.rawValue)://\(addresses?.min() ?? name.lowercased()) \(port)"
    }
}
