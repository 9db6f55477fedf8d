public import ApusCoordination
public import ApusPlacement

extension ServiceClient {
    /// Calls a method at one partition of a service, by frames.
    ///
    /// - Throws: the `Problem` of the handler, or that of `send`.
    public func call<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, of service: String, at route: PartitionRoute
    ) async throws -> Output {
        try await PartitionRoute.$current.withValue(route) { try await call(method, input, of: service, by: .frames) }
    }

    /// Calls a method at several partitions concurrently.
    ///
    /// - Returns: the responses of the calls that have succeeded within `timeout`, in no particular order.
    /// - Throws: the error of a call, if all have failed.
    public func callEach<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, of service: String, partitions: [Int], timeout: Duration
    ) async throws -> [Output] {
        try await withThrowingTaskGroup(of: Output.self) { tasks in
            for number in partitions {
                tasks.addTask {
                    try await Deadline.within(timeout) {
                        try await self.call(method, input, of: service, at: .partition(number))
                    }
                }
            }
            var responses: [Output] = []
            var failure: (any Error)?
            while let result = await tasks.nextResult() {
                do { responses.append(try result.get()) } catch { failure = error }
            }
            if let failure, responses.isEmpty { throw failure }
            return responses
        }
    }
}

extension ServiceDirectory {
    /// Returns the registered partitions of a service in ascending order, and whether they have all slots.
    public func partitions(of service: String) -> (numbers: [Int], isComplete: Bool) {
        let labels: [PartitionLabel] = instances(of: service).compactMap(\.partition)
        return (Set(labels.map(\.number)).sorted(), Set(labels.flatMap(\.slots)).count == PartitionRoute.slotCount)
    }
}
