import ApusControlPlane
import ApusPrimitives

extension ServerOptions {
    var listeners: [(flag: String, urls: [ServiceURL])] {
        [
            ("--listen-client-urls", listenClientURLs), ("--listen-peer-urls", listenPeerURLs),
            ("--listen-metrics-urls", listenMetricsURLs),
        ]
    }

    /// Checks that involve several flags: etcd's, and more.
    mutating func check() throws(CommandError) {
        guard member.electionTimeout >= member.heartbeatInterval * 5 else {
            throw CommandError(
                "--election-timeout: \(member.electionTimeout.milliseconds) ms is too short; it must be at least "
                    + "5 times --heartbeat-interval, which is \(member.heartbeatInterval.milliseconds) ms")
        }
        try checkListening()
        try checkTLS()
        for (files, urls, flags) in [
            (client, listenClientURLs + listenMetricsURLs, "--listen-client-urls"),
            (peer, listenPeerURLs, "--listen-peer-urls"),
        ] where !files.isEmpty && !urls.contains(where: \.scheme.isSecure) {
            remarks.append("\(files.certificate) is not used: no URL in \(flags) is https, so traffic is not encrypted")
        }
    }

    private func checkListening() throws(CommandError) {
        // As in etcd, only addresses and `localhost` can be listened on: the address of a name may change.
        for (flag, urls) in listeners {
            for url in urls where !url.isUnix && url.host.lowercased() != "localhost" && !Self.isAddress(url.host) {
                throw CommandError("\(flag): expected IP in URL for binding (\(url)); use 0.0.0.0 for all addresses")
            }
        }
        try Self.checkHosts(advertiseClientURLs, "--advertise-client-urls")
        try Self.checkHosts(initialAdvertisePeerURLs, "--initial-advertise-peer-urls")
        var seen: [String: String] = [:]
        for (flag, urls) in listeners {
            for url in urls where url.port != 0 {
                if let other = seen[url.authority] {
                    throw CommandError(
                        other == flag
                            ? "\(flag): \(url.authority) has both http and https; use different ports"
                            : "\(flag): \(url.authority) is also in \(other); use different ports")
                }
                seen[url.authority] = flag
            }
        }
    }

    private static func checkHosts(_ urls: [ServiceURL], _ flag: String) throws(CommandError) {
        for url in urls where url.host.isEmpty { throw CommandError("\(flag): unexpected empty host (\(url))") }
    }

    private static func isAddress(_ host: String) -> Bool {
        if host.contains(":") { return host.allSatisfy { $0.isHexDigit || $0 == ":" || $0 == "." || $0 == "%" } }
        let parts = host.split(separator: ".", omittingEmptySubsequences: false)
        return parts.count == 4 && parts.allSatisfy { UInt8($0) != nil }
    }

    private func checkTLS() throws(CommandError) {
        try Self.checkPair(client, prefix: "--")
        try Self.checkPair(peer, prefix: "--peer-")
        let servesTLS = !client.isEmpty || makesCertificate
        if !servesTLS, let url = (listenClientURLs + listenMetricsURLs).first(where: \.scheme.isSecure) {
            throw CommandError(
                "--listen-client-urls: \(url) needs a certificate: --cert-file and --key-file, or --auto-tls")
        }
        if peer.isEmpty, let url = (listenPeerURLs + initialAdvertisePeerURLs).first(where: \.scheme.isSecure) {
            throw CommandError("--listen-peer-urls: \(url) needs a certificate: --peer-cert-file and --peer-key-file")
        }
        if Set(listenPeerURLs.map(\.scheme.isSecure)).count > 1 {
            throw CommandError("--listen-peer-urls: http and https cannot be mixed")
        }
        if !clientNames.isEmpty, client.authorities.isEmpty {
            throw CommandError(
                "--client-cert-allowed-cn and --client-cert-allowed-hostname need --trusted-ca-file: without it, no certificate is requested"
            )
        }
        if !peerNames.isEmpty, peer.authorities.isEmpty {
            throw CommandError(
                "--peer-cert-allowed-cn and --peer-cert-allowed-hostname need --peer-trusted-ca-file: "
                    + "without it, no certificate is requested")
        }
        for names in [clientNames, peerNames] where !names.common.isEmpty && !names.hosts.isEmpty {
            throw CommandError(
                "AllowedCN and AllowedHostname are mutually exclusive (cn=\"\(names.common.joined(separator: ","))\", "
                    + "hostname=\"\(names.hosts.joined(separator: ","))\")")
        }
    }

    private static func checkPair(_ files: TLSFiles, prefix: String) throws(CommandError) {
        guard files.certificate.isEmpty == files.key.isEmpty else {
            let (one, other) = files.certificate.isEmpty ? ("key", "cert") : ("cert", "key")
            throw CommandError(
                "\(prefix)\(one)-file needs \(prefix)\(other)-file: a certificate and its key belong together")
        }
        if files.asksForCertificates, files.authorities.isEmpty {
            throw CommandError(
                "\(prefix)client-cert-auth needs \(prefix)trusted-ca-file: the authorities that sign client certificates"
            )
        }
    }
}
