import ApusCoordination
import ApusPrimitives
import ApusRPC
import TestSupport
import Testing

@testable import ApusDialects

struct NacosConnectionTests {
    private let registration: JSONValue = [
        "type": "registerInstance", "serviceName": "order", "instance": ["ip": "127.0.0.1", "port": 7001],
    ]

    private func connect(to bench: DialectBench) throws -> NacosConnection {
        try NacosConnection(
            setup: NacosPayload("ConnectionSetupRequest", [:]), address: "127.0.0.1",
            naming: NacosNaming(catalog: bench.catalog), manager: bench.server.context.config)
    }

    @Test func `the end of a connection spares what its successor registered`() async throws {
        try await DialectBench.run(time: ManualTime()) { bench in
            let (old, new) = try (connect(to: bench), connect(to: bench))
            for connection in [old, new] { _ = try await connection.changeEphemeral(LooseFields(registration)) }
            try await old.releaseInstances()
            #expect(try await bench.store.get("apus/services/order/127.0.0.1#7001#DEFAULT") != nil)
            try await new.releaseInstances()
            try await eventually { bench.catalog.services.isEmpty }
        }
    }

    @Test func `an instance waits for its client to reconnect, which can deregister it immediately`() async throws {
        try await DialectBench.run(time: ManualTime()) { bench in
            _ = try await connect(to: bench).changeEphemeral(LooseFields(registration))
            try await eventually { bench.catalog.registrations(of: "order").first?.checks.map(\.ttl) == [.seconds(60)] }
            let removal = registration.members.merging(["type": "deregisterInstance"]) { $1 }
            _ = try await connect(to: bench).changeEphemeral(LooseFields(.object(removal)))
            try await eventually { bench.catalog.services.isEmpty }
        }
    }

    @Test func `a lost instance of a connected client is registered again`() async throws {
        try await DialectBench.run(time: ManualTime()) { bench in
            let connection = try connect(to: bench)
            _ = try await connection.changeEphemeral(LooseFields(registration))
            try await bench.catalog.deregister(service: "order", id: "127.0.0.1#7001#DEFAULT")
            try await eventually { bench.catalog.services.isEmpty }
            try await connection.renewInstances()
            try await eventually { bench.catalog.services == ["order"] }
        }
    }

    @Test func `a change is pushed and repeated once, for a bounded number of files`() async throws {
        try await DialectBench.run { bench in
            let connection = try connect(to: bench)
            func listen(to names: Range<Int>) throws {
                let files = JSONValue.array(names.map { ["group": "order", "dataId": .string("\($0)")] })
                let caller = ConfigCaller(access: bench.admin, audience: ConfigAudience())
                _ = try connection.listen(LooseFields(["configListenContexts": files]), by: caller)
            }
            try listen(to: 0..<2)
            try await bench.publish("default/order/default/1", "hello")
            #expect([false, false, true, true].map { connection.configPushes(reminding: $0).count } == [1, 0, 1, 0])
            try listen(to: 0..<NacosConnection.maximumEntries)
            #expect(throws: Problem.self) { try listen(to: -1..<0) }
        }
    }
}
