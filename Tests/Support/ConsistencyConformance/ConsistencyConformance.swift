public import ApusConsistency
import ApusPrimitives
import TestSupport

/// The guarantees of every `ConsistentStore` while its replicas can reach each other.
///
/// ```swift
/// @Test(arguments: ConsistencyConformance.checks)
/// func conforms(check: ConsistencyConformance.Check) async throws { try await check.run(writer: one, reader: other) }
/// ```
public enum ConsistencyConformance {
    public struct Violation: Error, CustomStringConvertible {
        public let description: String
    }

    public struct Check: Sendable, CustomStringConvertible {
        public let description: String
        fileprivate let body: @Sendable (Subject) async throws -> Void

        fileprivate init(_ description: String, _ body: @escaping @Sendable (Subject) async throws -> Void) {
            (self.description, self.body) = (description, body)
        }

        /// - Parameters:
        ///   - writer: a client of the store. Checks use keys of their own, so they can share one.
        ///   - reader: another client of the same store, at another replica if there is one.
        public func run(writer: any ConsistentStore, reader: any ConsistentStore) async throws {
            try await body(Subject(writer: writer, reader: reader))
        }
    }

    fileprivate struct Subject: Sendable {
        let writer: any ConsistentStore
        let reader: any ConsistentStore
        let key = "k\(UInt64.random(in: 0 ... .max))"

        /// A lagging replica may reject reads for a while, but must not return a wrong value.
        func read(_ consistency: Consistency) async throws -> Answer<Bytes?> {
            try await patiently { try await reader.read(key, consistency) }
        }
    }

    public static let checks: [Check] = [
        Check("a write at each level arrives, and so does its deletion") { subject in
            for level in every where subject.writer.offer.writes.contains(level.level) {
                let value = Bytes(level.level.rawValue)
                let receipt = try await patiently { try await subject.writer.write(subject.key, value, level) }
                try expect(receipt.level == level.level && !receipt.isDegraded, "\(level) got \(receipt)")
                try await eventually { try await subject.read(.eventual).value == value }
                _ = try await patiently { try await subject.writer.delete(subject.key, level) }
                try await eventually { try await subject.read(.eventual).value == nil }
            }
        },
        Check("a read at each level says what it got") { subject in
            for level in every where subject.reader.offer.reads.contains(level.level) {
                let answer = try await subject.read(level)
                try expect(answer.value == nil, "a key that was never written has a value")
                try expect(answer.receipt.level == level.level && !answer.receipt.isDegraded, "\(level) got \(answer)")
            }
        },
        Check("a level that the engine lacks is rejected by name, even where degrading is allowed") { subject in
            for level in every {
                if !subject.reader.offer.reads.contains(level.level) {
                    try await expect(.unsupported, naming: level.level.rawValue) {
                        _ = try await subject.reader.read(subject.key, level, otherwise: .degrade)
                    }
                }
                if !subject.writer.offer.writes.contains(level.level) {
                    try await expect(.unsupported, naming: level.level.rawValue) {
                        _ = try await subject.writer.write(subject.key, "x", level, otherwise: .degrade)
                    }
                }
            }
        },
        Check("a linearizable read sees the last write") { subject in
            guard subject.has(.linearizable) else { return }
            for value in values {
                try await subject.writer.write(subject.key, value, .linearizable)
                let answer = try await subject.reader.read(subject.key, .linearizable)
                try expect(answer.value == value && answer.receipt.staleness == .zero, "\(answer) after \(value)")
            }
        },
        Check("a session reads its writes at another replica, with its token sent as text") { subject in
            guard subject.has(.readYourWrites) else { return }
            var token = SessionToken()
            for value in values {
                let text = try await subject.writer.write(subject.key, value, .readYourWrites(token)).token.description
                guard let sent = SessionToken(text) else { throw Violation(description: "'\(text)' is no token") }
                let answer = try await subject.read(.readYourWrites(sent))
                try expect(answer.value == value, "\(answer) after \(value)")
                try expect(answer.receipt.token.covers(sent), "the session went back")
                token = answer.receipt.token
            }
        },
        Check("a read misses no write that is older than the staleness that it admits") { subject in
            guard subject.reader.offer.reads.contains(.boundedStaleness) else { return }
            let level = subject.writer.offer.writes.contains(.boundedStaleness) ? loose : .eventual
            for value in values {
                _ = try await patiently { try await subject.writer.write(subject.key, value, level) }
                let written = ContinuousClock.now
                try await eventually {
                    let age = ContinuousClock.now - written
                    let answer = try await subject.read(.boundedStaleness(.seconds(1)))
                    let staleness = answer.receipt.staleness ?? .seconds(Int32.max)
                    try expect(staleness <= .seconds(1), "\(answer) exceeds its bound")
                    try expect(answer.value == value || staleness >= age, "\(answer) misses a write of \(age) ago")
                    return answer.value == value
                }
            }
        },
        Check("values are any bytes, and keys any text") { subject in
            let cases: [(String, Bytes)] = [
                ("", .empty), ("/ü '\"%", Bytes([0, 255, 0])), ("A", "upper"), ("a", "lower"),
                (String(repeating: "k", count: 1000), Bytes([UInt8](repeating: 7, count: 50_000))),
            ]
            for (suffix, value) in cases { try await subject.writer.write(subject.key + suffix, value, .eventual) }
            for (suffix, value) in cases {
                try await eventually { try await subject.reader.read(subject.key + suffix, .eventual).value == value }
            }
        },
        Check("a key or a bound outside the limits is rejected") { subject in
            for key in ["", "a\0b", String(repeating: "k", count: ConsistencyOffer.maxKeyBytes + 1)] {
                try await expect(.invalidRequest, naming: "key") { _ = try await subject.reader.read(key, .eventual) }
                try await expect(.invalidRequest, naming: "key") { _ = try await subject.writer.delete(key, .eventual) }
            }
            guard subject.reader.offer.reads.contains(.boundedStaleness) else { return }
            try await expect(.invalidRequest, naming: "negative") {
                _ = try await subject.reader.read(subject.key, .boundedStaleness(.seconds(-1)))
            }
        },
    ]

    private static let loose = Consistency.boundedStaleness(.seconds(60))
    private static let every = [.linearizable, .serializable, .readYourWrites(SessionToken()), loose, .eventual]
    private static let values = (1...4).map { Bytes("value \($0)") }

    private static func expect(_ holds: Bool, _ otherwise: @autoclosure () -> String) throws {
        if !holds { throw Violation(description: otherwise()) }
    }

    private static func expect(
        _ code: ConsistencyError.Code, naming word: String, _ call: () async throws -> Void
    ) async throws {
        do {
            try await call()
        } catch let error as ConsistencyError {
            return try expect(error.code == code && error.message.contains(word), "\(error), not \(code.rawValue)")
        }
        throw Violation(description: "no error, where \(code.rawValue) was due")
    }
}

extension ConsistencyConformance.Subject {
    fileprivate func has(_ level: Consistency.Level) -> Bool {
        writer.offer.writes.contains(level) && reader.offer.reads.contains(level)
    }
}

private func patiently<Value>(_ call: () async throws -> Value) async throws -> Value {
    var results: [Value] = []
    try await eventually {
        do { results.append(try await call()) } catch let error as ConsistencyError where error.code == .tooStale {}
        return !results.isEmpty
    }
    return results[0]
}
