import ApusApp
import ApusCoordination
import ApusPrimitives
import Logging
import ServiceLifecycle
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(1))) struct AfterPeersTests {
    private struct Sagas: Service {
        let hasRun = Locked(false)

        func run() { hasRun.withLock { $0 = true } }
    }

    @Test(arguments: [false, true]) func `sagas wait for their services, for a while`(allCome: Bool) async throws {
        let (store, time, sagas, logger) = (EmbeddedStore(), ManualTime(), Sagas(), Logger(label: "test"))
        let peers = ["seats", "payments"]
        let directory = ServiceDirectory(store: store, logger: logger)
        async let _: Void = directory.run()
        async let started: Void = AfterPeers(
            peers: peers, directory: directory, work: sagas, time: time.source
        ).run()
        try await time.waitForSleepers()
        for peer in peers.dropLast(allCome ? 0 : 1) {
            #expect(!sagas.hasRun.withLock { $0 })
            try await ServiceRegistry(store: store, logger: logger).register(
                ServiceInstance(service: peer, id: "1", host: "127.0.0.1", port: 1))
            try await eventually { directory.services.contains(peer) }
        }
        if !allCome { time.advance(by: AfterPeers.timeout) }
        try await started
        #expect(sagas.hasRun.withLock { $0 })
    }
}
