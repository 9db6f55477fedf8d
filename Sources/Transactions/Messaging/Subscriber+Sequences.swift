import ApusChannels
import ApusObservability
import ApusPrimitives
import ApusResilience

extension Subscriber {
    /// After this time, the rest of a sequence is returned, so that it gets a new `ackTimeout`.
    private static let maxSequenceTime: Duration = .milliseconds(250)

    /// Groups deliveries by their keys, and keeps the order of each.
    static func sequences(in deliveries: [Delivery]) -> [[Delivery]] {
        var sequences: [[Delivery]] = []
        var places: [String: Int] = Dictionary(minimumCapacity: deliveries.count)
        for delivery in deliveries {
            if let key = delivery.message.key {
                if let place = places[key] {
                    sequences[place].append(delivery)
                    continue
                }
                places[key] = sequences.count
            }
            sequences.append([delivery])
        }
        return sequences
    }

    /// Handles and settles a sequence. A part that fails is halved, until the ordinary handler gets the message at fault.
    func serve(
        sequence: [Delivery], _ handler: SequenceHandler, by deadline: Deadline, with consumer: any MessageConsumer
    ) async throws {
        let end: MonotonicTime = waiting.time.now() + min(Self.maxSequenceTime, group.ackTimeout / 10)
        var rest: ArraySlice<Delivery> = sequence[...]
        var size: Int = sequence.count
        var failures: [Int: any Error] = [:]
        while failures.isEmpty, let first = rest.first {
            let isLate: Bool = waiting.time.now() >= end
            if isLate, rest.count < sequence.count { break }
            guard min(size, rest.count) > 1, !isLate else {
                failures[rest.startIndex] = try await handle([first], by: deadline)[0]
                rest.removeFirst()
                continue
            }
            let part: [Delivery] = Array(rest.prefix(size))
            do {
                rest.removeFirst(try await run(part, handler, by: deadline))
            } catch {
                try Task.checkCancellation()
                size = part.count / 2
            }
        }
        if !rest.isEmpty { try await consumer.settle(rest.map(\.tag), .returned) }
        try await settle(Array(sequence[..<rest.startIndex]), failures: failures, with: consumer)
    }

    /// Runs the handler in the span of the first message, and records a span for each that it has handled.
    private func run(_ part: [Delivery], _ handler: SequenceHandler, by deadline: Deadline) async throws -> Int {
        let spans: [TraceContext] = TelemetryRecorder.isOn ? part.map { $0.span() } : []
        let start: MonotonicTime = TimeSource.continuous.now()
        let count: Int = try await TraceContext.$current.withValue(spans.first) {
            try await deadline.run(on: waiting.time) { try await handler(part) }
        }
        let duration: Duration = TimeSource.continuous.now() - start
        for (span, delivery) in zip(spans, part).prefix(count) {
            span.end(after: duration, hasFailed: false) { delivery.spanFacts(in: group, error: nil) }
        }
        return count
    }
}
