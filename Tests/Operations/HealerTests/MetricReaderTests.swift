import ApusHealing
import ApusObservability
import ApusTelemetryStore
import Foundation
import Logging
import TestSupport
import Testing

@testable import ApusHealer

struct MetricReaderTests {
    private let places: [Place] = ["cart", "order"].flatMap { name in (1...2).map { Place(name, "\(name)-\($0)") } }

    /// Returns the seconds in which telemetry was late, and those in which an instance was silent.
    ///
    /// - Parameter age: of the export of an instance that arrives in a second; nil if none does.
    private func run(age: (_ instance: Int, _ second: Int) -> Int?) async throws -> (late: [Int], silent: [Int]) {
        let files = try TemporaryDirectory()
        defer { withExtendedLifetime(files) {} }
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let store = try TelemetryStore(folder: files.file("data"), logger: logger)
        let start: Int64 = Int64(Date().timeIntervalSince1970) - 120
        var (reader, late, silent) = (MetricReader(), [Int](), [Int]())
        for second in 0..<30 {
            for (index, place) in places.enumerated() {
                guard let age = age(index, second) else { continue }
                let record = MetricRecord(
                    origin: TelemetryOrigin(service: place.service, instance: place.description),
                    name: "process_resident_memory_bytes", value: .gauge(1e8),
                    unixNanoseconds: (start + Int64(second - age)) * 1_000_000_000)
                try await store.ingest(TelemetryBatch(metrics: [record]))
            }
            var view = SystemView(time: (start + Int64(second)) * 1_000)
            view.instances = places.map(InstanceView.init)
            reader.read(store, into: &view)
            if reader.isLate { late.append(second) }
            if view.instances.contains(where: { $0.isSilent == true }) { silent.append(second) }
        }
        return (late, silent)
    }

    @Test func `overdue exports of several services are late telemetry, and no instance is blamed`() async throws {
        let (late, silent) = try await run { $0 % 2 == 0 && (10..<20).contains($1) ? nil : 0 }
        #expect(late == Array(12..<24) && silent.isEmpty)
    }

    @Test func `exports that keep arriving, but ever later, are late`() async throws {
        #expect(try await run { max(0, $1 - 10) / 2 }.late.last == 29)
    }

    @Test func `one silent instance and a constant clock offset are not late telemetry`() async throws {
        let (late, silent) = try await run { $0 == 0 && $1 >= 10 ? nil : 20 }
        #expect(late.isEmpty && silent.first == 14)
    }
}
