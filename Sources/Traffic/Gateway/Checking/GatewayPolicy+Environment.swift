import ApusHTTP
import ApusNet
import ApusPrimitives
import ApusTraffic
import Foundation
import NIOCore
import NIOSSL

extension GatewayPolicy {
    func environmentWarnings(_ settings: GatewaySettings) -> [String] {
        var warnings: [String] = []
        for listener in settings.listeners {
            if !listener.isOnThisMachine {
                warnings.append("listener \(listener.name): \(listener.host) is not an address of this machine")
            }
            warnings += certificateWarnings(of: listener, settings)
        }
        if case .file(let path)? = settings.accessLog {
            let files = FileManager.default
            let written = files.fileExists(atPath: path) ? path : URL(filePath: path).deletingLastPathComponent().path
            if !files.isWritableFile(atPath: written) { warnings.append("accessLog: \(path) cannot be written") }
        }
        return warnings
    }

    private func certificateWarnings(of listener: GatewayListener, _ settings: GatewaySettings) -> [String] {
        guard let certificates = listener.tls?.certificates else { return [] }
        let names: [[String]] = certificates.map { certificate in
            let leaf = (try? PEMFile(certificate.chainFile).certificates())?.first
            let names = leaf?._subjectAlternativeNames().filter { $0.nameType == .dnsName } ?? []
            return names.map { String(decoding: $0.contents, as: UTF8.self).lowercased() }
        }
        guard !names.isEmpty, !names.contains([]) else { return [] }
        // Warn about hosts that have a route on this listener but no certificate. Skip a host that also has a route on
        // another listener, because its clients may all be using that one.
        let elsewhere = settings.listeners.filter { $0.name != listener.name }.flatMap { tables[$0.name]?.hosts ?? [] }
        let routed = (tables[listener.name]?.hosts ?? []).map(\.pattern).filter { host in
            host != .any && !elsewhere.contains { $0.pattern == host }
        }
        let needs: [(host: String, names: [String])] =
            routed.map { ($0.description, Array(names.joined())) }
            + zip(certificates, names).flatMap { certificate, names in certificate.hosts.map { ($0, names) } }
        var reported: Set<String> = []
        return needs.compactMap { host, names in
            // A wildcard certificate covers one label, so `a.shop.example` is covered by `*.shop.example`.
            let wildcard = "*" + host.drop { $0 != "." }
            let isCovered = names.contains { $0 == wildcard || HostPattern(host).includes(HostPattern($0)) }
            guard !isCovered, IPAddress(host) == nil, reported.insert(host).inserted else { return nil }
            return "listener \(listener.name): the certificate for \(host) is valid only for "
                + names.joined(separator: ", ")
        }
    }
}

extension GatewayListener {
    fileprivate var isOnThisMachine: Bool {
        if isLoopback || address == .unspecified || address == IPAddress(ipv4: 0) { return true }
        guard let text = try? address?.description ?? SocketAddress.makeAddressResolvingHost(host, port: 0).ipAddress
        else { return false }
        let resolved = GatewayListener(name: name, host: text, port: port)
        guard !resolved.isLoopback, let devices = try? System.enumerateDevices() else { return true }
        return devices.contains { $0.address?.ipAddress.flatMap { IPAddress(droppingZone: $0) } == resolved.address }
    }
}
