import ApusConfig
import ApusConfigBus
import ApusCoordination
import ApusEtcd
import ApusHosting
import ApusRabbitMQ
import Foundation
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system), .serialized) struct ConfigBusTests {
    let url: String

    init() async throws { url = try await RabbitServer.shared().url }

    private func spring(_ arguments: String...) throws -> BackgroundProgram {
        try BackgroundProgram(
            ["python3", ForeignProgram.tests.appending(path: "System/Peers/Dialects/spring_bus.py").path, url]
                + arguments)
    }

    @Test(.tags(.prove)) func `a change reaches all running hosts, a tenth of which see only RabbitMQ`() async throws {
        let server = try await EtcdServer(.apus())
        let store = try EtcdStore(server.endpoints, settings: .patient)
        let bench = try await ConfigBench(store: store)
        let broker = try RabbitMQBroker(url: url, logger: bench.logger)
        var services: [any Service] = [
            store, broker, bench.manager, ConfigBusRelay(bench.manager, broker: broker, logger: bench.logger),
        ]
        let count = Search.count(20, of: 100)
        let hosts = try (0..<count).map { index in
            let own =
                try index < count / 10 ? nil : EtcdStore(server.endpoints, settings: .patient, logger: bench.logger)
            var host = ServiceHost(
                "order", store: own, settings: HostSettings(environment: ["APUS_LEASE_TTL_SECONDS": "600"]),
                logger: bench.logger
            ) { _ in }
            if let own {
                services.append(own)
            } else {
                let broker = try RabbitMQBroker(url: url, logger: bench.logger)
                host.add(broker, ConfigBusListener(host.config, broker: broker, logger: host.logger))
            }
            return host
        }
        func change(to limit: Int) async throws {
            try await bench.admin.set("apus.maxBodyBytes", to: "\(limit)", in: .properties)
            try await eventually(within: .seconds(180)) {
                hosts.allSatisfy { $0.currentSettings.maxBodyBytes == limit }
            }
        }
        try await running(services + hosts) {
            for host in hosts { try await host.waitUntilReady() }
            try await change(to: 1_000)
            var times: [Duration] = []
            for limit in 1...Search.count(1, of: 20) {
                let start = ContinuousClock.now
                try await change(to: limit)
                times.append(.now - start)
            }
            guard Search.isWhole else { return }
            times.sort()
            print(
                "a change reached \(count) hosts in \(times[times.count / 2]) (median), \(times[times.count - 1]) at most"
            )
            #expect(times.allSatisfy { $0 < .seconds(1) })
        }
    }

    @Test func `our change refreshes Spring's services, and Spring's event refreshes ours`() async throws {
        let bench = try await ConfigBench()
        let broker = try RabbitMQBroker(url: url, logger: bench.logger)
        // The center is not started, so only the event can make it read the store.
        let center = bench.center(.production, .init(audience: .init(instance: "7")))
        let relay = ConfigBusRelay(bench.manager, broker: broker, logger: bench.logger)
        try await running([broker, relay, ConfigBusListener(center, broker: broker, logger: bench.logger)]) {
            let listener = try spring("listen")
            try await listener.wait(for: "listening")
            try await bench.admin.publish("limit: 2", to: .yaml)
            try await listener.wait(for: "refresh for order:**")
            try await bench.admin.publish("a: 1", to: ConfigPath(ConfigScope(application: "application"), "a.yml"))
            try await listener.wait(for: "refresh for **")
            #expect(center.value(for: "limit") == 1)

            let sender = try spring("refresh", "order:**", "cart:**", "order:dev:**", "ord*:prod:?", "**")
            for pattern in ["order:**", "ord*:prod:?", "**"] {
                try await sender.wait(for: "order:prod:7 acknowledged \(pattern)")
            }
            #expect(center.value(for: "limit") == 2)
            #expect(!sender.output.contains("cart") && !sender.output.contains("dev"))
        }
    }

    @Test func `over the bus a protected namespace needs a grant, and an older relay changes nothing`() async throws {
        let (old, new) = try await (ConfigBench(), ConfigBench())
        let broker = try RabbitMQBroker(url: url, logger: new.logger)
        for (bench, limit) in [(old, 2), (new, 3), (new, 4)] {
            try await bench.admin.publish("limit: \(limit)", to: .yaml, secret: true)
            try await bench.center().set("name", to: .string("n\(limit)"))
        }
        try await new.admin.grant([.read], in: "default", to: "bob")
        let center = ConfigCenter(
            store: nil, scope: .order, defaults: ConfigBench.defaults, options: .init(keyring: new.keyring),
            logger: new.logger)
        try await running([
            broker, old.manager, new.manager, center, ConfigBusListener(center, broker: broker, logger: new.logger),
        ]) {
            try await running([ConfigBusRelay(new.manager, broker: broker, logger: new.logger)]) {
                try await eventually { new.log.contains("no response on the config bus") }
                #expect(center.value(for: "limit") == 1)
                try await new.admin.grant([.read], in: "default", to: "config-bus")
                try await eventually { center.entries.map(\.value) == [[], 4, "n4", 0.5] }
            }
            try await old.center().set("ratio", to: 0.1)
            try await running([ConfigBusRelay(old.manager, broker: broker, logger: old.logger)]) {
                try await eventually { center.entries.map(\.value) == [[], 4, "n4", 0.1] }
            }
        }
    }
}
