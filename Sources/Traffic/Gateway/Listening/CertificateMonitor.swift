import ApusHTTP
import ApusPrimitives
import ApusRuntime
import ApusStorage
import CoreMetrics
import Foundation
import Logging
import NIOPosix

/// Watches a gateway's TLS files, and reports faults and expiry dates. It also opens listeners that were waiting for
/// their certificate files.
final class CertificateMonitor {
    private struct Series: Hashable {
        let name: String
        let listener: String
        var certificate: String?

        var labels: [(String, String)] { [("listener", listener)] + (certificate.map { [("certificate", $0)] } ?? []) }
    }

    static let interval: Duration = .seconds(1)

    private let gateway: Gateway
    private var gauges: [Series: Gauge] = [:]
    private var reported: Set<[String]> = []

    private init(_ gateway: Gateway) {
        self.gateway = gateway
    }

    static func run(for gateway: Gateway) async {
        let monitor = CertificateMonitor(gateway)
        await PeriodicTask("opening listeners", logger: gateway.core.logger) { _ in interval }.run {
            try await monitor.poll()
        }
    }

    private func poll() async throws {
        let current = gateway.configuration.withLock { $0 }
        guard current.setups.contains(where: { $0.listener.tls != nil }) || !current.upstreamFiles.isEmpty else {
            return report(current)
        }
        let logger = gateway.core.logger
        let hasArrived = try await NIOThreadPool.singleton.runIfActive { Self.reload(current, logger: logger) }
        report(current)
        if hasArrived { try await gateway.update(routing: nil, settings: nil) }
    }

    /// Reloads changed certificates. Returns whether the gateway must also apply its configuration again.
    private static func reload(_ current: Gateway.Configuration, logger: Logger) -> Bool {
        for setup in current.setups { setup.tls?.reloadCertificates() }
        // The configuration must be applied again if a listener was waiting for a certificate and now has one, if a
        // failed TLS setup now succeeds, or if a TLS file for the connections to services has changed.
        return current.closed.contains { $0.canOpen(under: current.routing.policy) }
            || current.setups.contains {
                $0.fault != nil && (try? ListenerSetup($0.listener, waits: true, logger: logger))?.tls != nil
            }
            || current.upstreamFiles.contains { FileStamp($0.key) != $0.value }
    }

    private func report(_ current: Gateway.Configuration) {
        var values: [Series: Double] = [:]
        var faults: [[String]] = current.upstreamFaults.values.sorted().map { ["none", $0] }
        if !faults.isEmpty { values[Series(name: "apus_gateway_tls_faults", listener: "none")] = Double(faults.count) }
        for setup in current.setups where setup.listener.tls != nil {
            let (name, certificates) = (setup.listener.name, setup.tls?.certificates ?? [])
            faults += setup.faults.map { [name, $0] }
            values[Series(name: "apus_gateway_tls_faults", listener: name)] =
                setup.fault == nil ? Double(certificates.count { $0.fault != nil }) : 1
            for certificate in certificates {
                let series = Series(
                    name: "apus_gateway_certificate_expiry_timestamp_seconds", listener: name,
                    certificate: certificate.file)
                values[series] = certificate.expires?.timeIntervalSince1970
            }
        }
        for fault in faults where !reported.contains(fault) {
            gateway.core.logger.error(
                "a TLS file is unusable; what depends on it is unavailable until it is fixed",
                metadata: ["listener": "\(fault[0])", "reason": "\(fault[1])"])
        }
        reported = Set(faults)
        record(values)
    }

    private func record(_ values: [Series: Double]) {
        for series in gauges.keys where values[series] == nil { gauges.removeValue(forKey: series)?.destroy() }
        for (series, value) in values {
            let gauge =
                gauges[series] ?? Gauge(label: series.name, dimensions: series.labels, factory: gateway.core.factory)
            gauges[series] = gauge
            gauge.record(value)
        }
    }
}
