import ApusCoordination
import ApusPlacement
import ApusRPC
import ApusResilience

extension PeerClient {
    /// Shorter than the deadline of a page, so that the page can still show the other partitions.
    private static let partitionTimeout: Duration = .milliseconds(1_500)

    /// Calls one partition of a service.
    func call<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, of part: ShopPart, at route: PartitionRoute
    ) async throws -> Output {
        try await PartitionRoute.$current.withValue(route) {
            try await routed.call(method, input, of: part.rawValue, by: .frames)
        }
    }

    /// Calls all partitions of a service concurrently, or one instance if it has no partitions.
    ///
    /// - Returns: at least one response, and whether that of a partition is missing.
    /// - Throws: the error of a call, if none has succeeded.
    func callEach<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, of part: ShopPart) async throws
        -> (responses: [Output], isPartial: Bool)
    {
        let (numbers, isComplete) = directory.partitions(of: part)
        guard !numbers.isEmpty else { return ([try await call(method, input, of: part)], false) }
        return try await withThrowingTaskGroup(of: Output.self) { tasks in
            for number in numbers {
                tasks.addTask {
                    try await Deadline.within(Self.partitionTimeout) {
                        try await call(method, input, of: part, at: .partition(number))
                    }
                }
            }
            var responses: [Output] = []
            var failure: (any Error)?
            while let result = await tasks.nextResult() {
                do { responses.append(try result.get()) } catch { failure = error }
            }
            if let failure, responses.isEmpty { throw failure }
            return (responses, failure != nil || !isComplete)
        }
    }
}

extension ServiceDirectory {
    /// Returns the registered partitions of a service in ascending order, and whether they have all slots.
    func partitions(of part: ShopPart) -> (numbers: [Int], isComplete: Bool) {
        let labels: [PartitionLabel] = instances(of: part.rawValue).compactMap(\.partition)
        return (Set(labels.map(\.number)).sorted(), Set(labels.flatMap(\.slots)).count == PartitionRoute.slotCount)
    }
}
