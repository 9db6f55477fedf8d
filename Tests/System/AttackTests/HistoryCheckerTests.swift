import Testing

@testable import attack

/// Checks that the checker detects each kind of violation.
@Suite struct HistoryCheckerTests {
    private let log = [
        Change(revision: 2, key: "a", value: "1-1"), Change(revision: 3, key: "b", value: "2-1"),
        Change(revision: 4, key: "a", value: "1-2"), Change(revision: 5, key: "a", value: nil),
    ]

    private func operation(
        _ key: String, _ kind: Operation.Kind, _ times: ClosedRange<Int64>, _ outcome: Operation.Outcome
    ) -> Operation {
        Operation(
            client: 1, key: key, kind: kind, invoked: times.lowerBound, returned: times.upperBound, outcome: outcome)
    }

    private var correctHistory: [Operation] {
        [
            operation("a", .put(value: "1-1"), 0...10, .written(revision: 2)),
            operation("b", .put(value: "2-1"), 5...30, .unknown("no response")),
            operation("a", .swap(value: "1-2", since: 2), 20...40, .written(revision: 4)),
            operation("a", .read, 41...50, .read(revision: 4, .init(value: "1-2", modRevision: 4))),
            operation("a", .delete, 51...60, .deleted(revision: 5, count: 1)),
            operation("a", .serializableRead, 61...70, .read(revision: 2, .init(value: "1-1", modRevision: 2))),
            operation("a", .swap(value: "1-3", since: 4), 61...70, .read(revision: 5, nil)),
            operation("c", .delete, 61...70, .deleted(revision: 5, count: 0)),
            operation("c", .put(value: "1-4"), 61...70, .unknown("never happened")),
        ]
    }

    private func check(_ operations: [Operation], watched: [Watched] = []) -> [String] {
        HistoryChecker.check(operations: operations, log: log, watched: watched)
    }

    @Test func `a correct history passes`() {
        let watched = [Watched(name: "w", start: 3, changes: Array(log.dropFirst()))]
        #expect(check(correctHistory, watched: watched) == [])
    }

    @Test(arguments: [
        ("a lost write", 0, Operation.Outcome.written(revision: 3), "lost"),
        ("a stale read", 3, .read(revision: 2, .init(value: "1-1", modRevision: 2)), "stale"),
        ("a read of what was not there", 3, .read(revision: 4, nil), "wrong read"),
        (
            "a swap that was rejected without cause", 2, .read(revision: 2, .init(value: "1-1", modRevision: 2)),
            "without cause"
        ),
        ("a swap that should have been rejected", 6, .written(revision: 5), "lost"),
        ("a deletion that is not there", 4, .deleted(revision: 4, count: 1), "lost deletion"),
        ("nothing to delete, although there was", 4, .deleted(revision: 4, count: 0), "nothing to delete"),
    ])
    func `a wrong outcome is found`(_ name: String, _ index: Int, _ outcome: Operation.Outcome, _ message: String) {
        var operations = correctHistory
        let original = operations[index]
        operations[index] = operation(original.key, original.kind, original.invoked...original.returned, outcome)
        let violations = check(operations)
        #expect(violations.contains { $0.contains(message) }, "\(name): \(violations)")
    }

    @Test func `a write that took effect before its invocation is found`() {
        var operations = correctHistory
        operations[1] = operation("b", .put(value: "2-1"), 45...46, .unknown("no response"))
        #expect(check(operations).contains { $0.contains("stale") })
    }

    @Test func `a swap that succeeded at the wrong revision is found`() {
        var operations = correctHistory
        operations[2] = operation("a", .swap(value: "1-2", since: 0), 20...40, .written(revision: 4))
        #expect(check(operations).contains { $0.contains("went through") })
    }

    @Test func `a value that was written twice, or by nobody, is found`() {
        let twice = log + [Change(revision: 6, key: "a", value: "1-1")]
        #expect(
            HistoryChecker.check(operations: correctHistory, log: twice, watched: []).contains { $0.contains("twice") })
        let strange = log + [Change(revision: 6, key: "a", value: "9-9")]
        #expect(
            HistoryChecker.check(operations: correctHistory, log: strange, watched: []).contains {
                $0.contains("nobody")
            })
    }

    @Test func `a watcher that missed, duplicated or invented an event is found`() {
        let missed = [log[0], log[2]]
        let duplicated = [log[0], log[1], log[1], log[2]]
        let invented = [log[0], Change(revision: 3, key: "b", value: "x")]
        for changes in [missed, duplicated, invented] {
            #expect(!check(correctHistory, watched: [Watched(name: "w", start: 2, changes: changes)]).isEmpty)
        }
    }
}
