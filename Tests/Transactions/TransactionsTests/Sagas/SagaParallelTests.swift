import ApusPrimitives
import ApusResilience
import TestSupport
import Testing

@testable import ApusTransactions

struct SagaParallelTests {
    struct Booking: Codable, Equatable {
        var flight: Int64?
        var hotel: String?
        var total = 0
        /// A set is encoded in a different order each time.
        var seats = Set(0..<50)
    }

    private let events = Locked([String]())

    private func note(_ event: String) { events.withLock { $0.append(event) } }
    private func wait(for event: String) async throws {
        try await eventually { events.withLock { $0.contains(event) } }
    }

    private func run(_ stages: [[SagaStep<Booking>]], meanwhile: (Bench) async throws -> Void = { _ in }) async throws
        -> SagaStatus
    {
        let (bench, saga) = (try await Bench(), Saga("trip", stages: stages))
        let coordinator = bench.coordinator()
        coordinator.register(saga)
        try await whileRunning(coordinator) {
            try await coordinator.start(saga, id: "s", state: Booking())
            try await meanwhile(bench)
            try await eventually { try await coordinator.status(of: "s")?.phase.isFinal == true }
        }
        return try #require(try await coordinator.status(of: "s"))
    }

    @Test(arguments: [0, 10])
    func `branches run together, and no change to the state is lost`(price: Int) async throws {
        let flight = SagaStep<Booking>("flight") { booking, _ in
            note("flight")
            try await wait(for: "hotel")
            (booking.flight, booking.total) = (.max, booking.total + price)
        }
        let hotel = SagaStep<Booking>("hotel") { booking, _ in
            note("hotel")
            try await wait(for: "flight")
            (booking.hotel, booking.total) = ("Ritz", booking.total + price)
        }
        let pay = SagaStep<Booking>("pay") { booking, _ in
            #expect(booking == Booking(flight: .max, hotel: "Ritz", total: 2 * price))
        }
        #expect(try await run([[flight, hotel], [pay]]).phase == .succeeded)
        #expect(events.withLock { $0.count } == (price == 0 ? 2 : 3), "one runs again only if both change the total")
    }

    @Test func `a branch times out and is retried while another still runs`() async throws {
        let retry = RetryPolicy(baseDelay: .zero)
        let quick = SagaStep<Booking>("quick", retry: retry, timeout: .seconds(1)) { _, context in
            note("attempt \(context.attempt)")
            if context.attempt == 1 { try await wait(for: "never") }
        }
        let slow = SagaStep<Booking>("slow") { _, _ in try await wait(for: "attempt 2") }
        let status = try await run([[quick, slow]]) { bench in
            try await wait(for: "attempt 1")
            bench.clock.advance(by: .seconds(1))
        }
        #expect(status.phase == .succeeded && status.steps.map(\.attempts) == [2, 1])
    }

    @Test func `after a rejection the other branches return before anything is undone`() async throws {
        func step(_ name: String, _ action: @escaping SagaStep<Booking>.Body) -> SagaStep<Booking> {
            SagaStep(name, action: action) { booking, _ in note("undo \(name) \(booking.hotel ?? "")") }
        }
        let hotel = step("hotel") { booking, _ in
            try await wait(for: "go")
            booking.hotel = "Ritz"
        }
        let flight = step("flight") { _, _ in throw SagaAbort("full") }
        let status = try await run([[step("open") { _, _ in }], [flight, hotel], [step("pay") { _, _ in }]]) { bench in
            try await eventually { try await bench.coordinator().status(of: "s")?.steps[1].phase == .failed }
            note("go")
        }
        #expect(events.withLock { $0 } == ["go", "undo hotel Ritz", "undo open Ritz"])
        #expect(status.steps.map(\.phase) == [.compensated, .failed, .compensated, .skipped])
    }

    @Test(arguments: [
        [#"{"a":1}"#, #"{"a":1,"b":"},\"\\"}"#, #"{"a":[{"b":1},2]}"#, #"{"a":[{"b":1},2],"b":"},\"\\"}"#],
        [#"{"a":1,"b":2}"#, #"{"b":2}"#, #"{"a":1}"#, "{}"], ["{}", #"{"a:":1}"#, #"{"":2}"#, #"{"":2,"a:":1}"#],
        [#"{"a":1}"#, #"{"a":2}"#, #"{"a":2}"#], [#"{"a":1}"#, "{}", #"{"a":2}"#], ["[]", "[1]", "[2]"],
        ["1", "1", "2", "2"],
    ])
    func `two changes are merged unless they conflict`(texts: [String]) {
        let json = texts.map { Array($0.utf8) }
        #expect(SagaState.merge(json[1], from: json[0], into: json[2]) == json.dropFirst(3).first)
    }
}
