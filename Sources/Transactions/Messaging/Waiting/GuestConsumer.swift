/// A consumer that stops receiving when it is no longer needed. It then throws `CancellationError`, as at a shutdown.
struct GuestConsumer: MessageConsumer {
    let base: any MessageConsumer
    let isNeeded: @Sendable () -> Bool

    func receive() async throws -> [Delivery] {
        guard isNeeded() else { throw CancellationError() }
        // One long call, because each new call would go to the back of the queue of waiting members.
        return try await base.receive { while isNeeded() { try await Task.sleep(for: .seconds(1)) } }
    }

    func settle(_ tags: [Delivery.Tag], _ verdict: Verdict) async throws { try await base.settle(tags, verdict) }
}
