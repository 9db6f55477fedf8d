import ApusChannels
import ApusObservability
import ApusPrimitives
import ApusResilience
import Metrics
import TestSupport
import Testing

@testable import ApusTransactions

struct SagaMetricsTests {
    /// Returns a coordinator with one saga that does not end, and some that it does not know.
    private func makeCoordinator(stuck: Int) async throws -> SagaCoordinator {
        let bench = try await Bench()
        let coordinator = bench.coordinator()
        let never = Signal<Void>()
        let endless = Saga<Trip>("endless", steps: [SagaStep("a") { _, _ in try await never.value }])
        coordinator.register(endless)
        for number in 1...stuck { try await coordinator.start(bench.world.saga(), id: "s\(number)", state: Trip()) }
        bench.clock.advance(by: .seconds(30))
        try await coordinator.start(endless, id: "e", state: Trip())
        return coordinator
    }

    @Test func `the gauges add up the coordinators of a process, and forget one that has stopped`() async throws {
        let first = try await makeCoordinator(stuck: 1)
        let second = try await makeCoordinator(stuck: 2)
        let registry = PrometheusRegistry(includesProcess: false)
        @Sendable func shows(active: Int, stuck: Int) -> Bool {
            let text = registry.exposition()
            return text.contains("apus_saga_active \(active)\n") && text.contains("apus_saga_stuck \(stuck)\n")
        }
        try await withMetricsFactory(registry) {
            try await whileRunning(first) {
                try await whileRunning(second) { try await eventually { shows(active: 2, stuck: 3) } }
                try await eventually { shows(active: 1, stuck: 1) }
            }
        }
        #expect(shows(active: 0, stuck: 0))
    }
}
