import ApusCoordination
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// These tests are nested in the suite that has a RabbitMQ node.
extension TicketsShapeTests {
    @Suite(.serialized, .tags(.engines)) struct EventVersionTests {
        typealias FirstEvent = ApusApp.Event<PostOffice.Item<PostOffice.FirstKind>>
        typealias SecondEvent = ApusApp.Event<PostOffice.Item<String>>

        static var onRabbitMQ: [Bool] { Tier.cases([false], system: [true]) }

        @Test(arguments: onRabbitMQ)
        func `an event with a new case waits in order for a replica beside the old one`(onRabbitMQ: Bool) async throws {
            let office = try await PostOffice(onRabbitMQ: onRabbitMQ, hasReplicas: true)
            let event = SecondEvent(office.topic)
            try await office.run(office.reading(FirstEvent(office.topic))) { old in
                // On RabbitMQ, the key "a" is in a partition that the old replica would keep, and "c" in one that it gives up.
                try await old.post(event, "a1!", "a2", "c1!", "z1")
                try await eventually { office.handled.contains("z1") && office.hasLogged("not a valid") }
                try await office.run(office.reading(event), as: 2) { _ in
                    let handled = try await office.wait(for: 4)
                    #expect(handled.first == "z1" && handled.filter { $0.hasPrefix("a") } == ["a1!", "a2"])
                }
            }
        }

        @Test(arguments: onRabbitMQ)
        func `a keyed event with a new case waits until its owner is upgraded`(onRabbitMQ: Bool) async throws {
            let office = try await PostOffice(onRabbitMQ: onRabbitMQ)
            let event = SecondEvent(office.topic)
            try await office.run(office.reading(FirstEvent(office.topic), isKeyed: true)) { old in
                try await old.post(event, "a1!", "a2", "z1")
                try await eventually { office.handled.contains("z1") && office.hasLogged("not a valid") }
            }
            try await office.run(office.reading(event, isKeyed: true)) { _ in
                let handled = try await office.wait(for: 3)
                #expect(handled == ["z1", "a1!", "a2"])
            }
        }

        @Test(arguments: onRabbitMQ)
        func `a subscriber that a new version adds gets the events that the old one relays`(onRabbitMQ: Bool)
            async throws
        {
            let office = try await PostOffice(onRabbitMQ: onRabbitMQ, hasReplicas: true)
            let event = SecondEvent(office.topic)
            var added = office.reading(event)
            added.name = "latecomer"
            try await office.run(office.reading(event)) { old in
                // Without this file, the start would take the new component for a renamed one.
                try Data().write(to: old.settings.data.directory.appending(path: "latecomer.db.afresh"))
                try await office.run(added, as: 2, only: ["latecomer"]) { new in
                    try await eventually {
                        guard onRabbitMQ else { return old.directory.instances(of: EventLog.service).count == 2 }
                        let topics = try await new.broker(of: ComponentInstance("latecomer")).topics()
                        return topics.first { $0.name == office.topic }?.groups.count == 2
                    }
                    try await old.post(event, "a1")
                    let handled = try await office.wait(for: 2)
                    #expect(handled == ["a1", "a1"])
                }
            }
        }

        @Test(arguments: onRabbitMQ)
        func `events that no code reads are reported at the start, and kept`(onRabbitMQ: Bool) async throws {
            let office = try await PostOffice(onRabbitMQ: onRabbitMQ)
            let old = SecondEvent(office.topic)
            try await office.run(office.reading(FirstEvent(office.topic))) { runtime in
                try await runtime.post(old, "a1!")
                try await eventually { office.hasLogged("not a valid") }
            }
            let renamed = office.reading(SecondEvent(office.topic + ".new"))
            try await office.run(renamed) { try await $0.post(old, "b1") }
            try await office.run(renamed) { _ in
                try await eventually(within: .seconds(20)) {
                    // RabbitMQ still has a queue for the second event.
                    office.hasLogged("event=\(office.topic) subscriber=reader waiting=")
                        && (onRabbitMQ || office.hasLogged("version component=sender event=\(office.topic) events="))
                }
            }
            try await office.run(office.reading(old)) { _ in
                let handled = try await office.wait(for: 2)
                #expect(handled.sorted() == ["a1!", "b1"])
            }
        }
    }
}
