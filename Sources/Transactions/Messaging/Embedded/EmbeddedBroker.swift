import ApusChannels
import ApusObservability
import ApusPrimitives
package import ApusStorage
import Foundation
public import Logging
import Metrics
public import ServiceLifecycle
import Synchronization

/// An in-process broker with its log in a directory. It works from `init` until `close`; a `BrokerServer` shares it.
public final class EmbeddedBroker: ReplayableBroker, Service {
    /// Bounds the calls that wait for a hung disk. Publishers reach their byte limit long before this.
    private static let maxWaitingCalls = 2_000_000

    private let queue: WorkQueue<BrokerThread.Job>
    private let window: PublishWindow
    private let members = Atomic(0)
    private let stopped = Signal<Void>()
    private let released = Signal<Void>()

    /// Opens the directory, or creates it.
    ///
    /// - Throws: `MessagingError`: `locked`, `corrupt` with the file that is damaged, missing or replaced, `failed`, or `invalid` for a limit.
    public convenience init(
        directory: String, limits: EmbeddedBrokerLimits = EmbeddedBrokerLimits(),
        logger: Logger = Logger(label: "apus.messages")
    ) throws {
        try self.init(directory: directory, limits: limits, logger: logger.lateBound, disk: .posix)
    }

    package init(directory: String, limits: EmbeddedBrokerLimits, logger: Logger, disk: Disk) throws {
        try limits.validate()
        window = PublishWindow(maxPendingBytes: limits.maxPendingBytes)
        let opened = Result { try TopicDirectory(path: directory, limits: limits, disk: disk, logger: logger) }
        let folder: TopicDirectory = try opened.mapError(MessagingError.init(storage:)).get()
        let wakes: BrokerThread.Wakes? =
            Simulation.world == nil ? nil : AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
        var notify: (@Sendable () -> Void)?
        if let wakes { notify = { wakes.continuation.yield() } }
        queue = WorkQueue(maximumJobs: Self.maxWaitingCalls, maximumBytes: .max, notify: notify)
        startThread(on: folder, wakes: wakes, logger: logger)
    }

    /// - Parameter wakes: non-nil in a simulation, which uses a task instead of the thread.
    private func startThread(on opened: TopicDirectory, wakes: BrokerThread.Wakes?, logger: Logger) {
        // Safe: from here on, only the new thread accesses the topics.
        nonisolated(unsafe) let folder: TopicDirectory = opened
        let failed: @Sendable (MessagingError) -> Void = { [stopped] failure in
            logger.critical("the message log failed", metadata: ["error": "\(failure.message)"])
            stopped.fail(failure)
        }
        let ended: @Sendable () -> Void = { [stopped, released] in
            stopped.send()
            released.send()
        }
        if let wakes {
            Task.detached { @Sendable [queue] in
                await BrokerThread(folder).run(queue, wakes: wakes, failed: failed)
                ended()
            }
            return
        }
        let thread = Thread { [queue] in
            BrokerThread(folder).run(queue, failed: failed)
            ended()
        }
        thread.name = "apus-messages"
        thread.start()
    }

    /// Samples the gauges, and closes the broker at a graceful shutdown.
    ///
    /// - Throws: `failed` when a write to the log has failed.
    public func run() async throws {
        defer { beginClosing() }
        try await withThrowingDiscardingTaskGroup { tasks in
            tasks.addTask { await TopicStatus.meter { try await self.perform { $0.folder.sampleMetrics() } } }
            try await withGracefulShutdownHandler {
                try await stopped.value
            } onGracefulShutdown: {
                self.beginClosing()
            }
            tasks.cancelAll()
        }
    }

    /// Finishes the calls that were made before, and releases the directory.
    public func close() async {
        beginClosing()
        try? await released.value
    }

    public func declare(_ topic: Topic) async throws {
        try topic.validate()
        try await perform { try $0.folder.declare(topic) }
    }

    public func declare(_ group: ConsumerGroup) async throws {
        try group.validate()
        try await perform { try $0.folder.declare(group) }
    }

    @discardableResult
    public func publish(_ messages: [Message], to topic: String, options: PublishOptions) async throws -> PublishReceipt
    {
        do {
            return try await messages.tracingPublish(to: topic) { try await send($0, to: topic, options) }
        } catch let error as MessagingError {
            BrokerMetrics.rejected(error.code).increment(by: messages.count)
            throw error
        }
    }

    private func send(_ messages: [Message], to topic: String, _ options: PublishOptions) async throws -> PublishReceipt
    {
        let leave = try await window.enter(bytes: MessageLimits.check(messages), options.whenBusy)
        return try await perform(finally: leave) {
            try $0.folder.topic(topic).publish(messages, options: options, at: $0.folder.now)
        }
    }

    public func withConsumer<Value: Sendable>(
        of group: ConsumerGroup, credit: Int, _ body: (any MessageConsumer) async throws -> Value
    ) async throws -> Value {
        try MessageLimits.check(credit: credit)
        let number = members.add(1, ordering: .relaxed).newValue
        defer {
            queue.addInternal {
                $0.leave(number)
                return nil
            }
        }
        try await perform { try $0.join(group, as: number, credit: credit) }
        return try await body(Consumer(broker: self, number: number))
    }

    public func peek(_ group: ConsumerGroup, limit: Int) async throws -> [Delivery] {
        try MessageLimits.check(credit: limit)
        return try await perform { try $0.folder.reader(of: group).peek(limit: limit) }
    }

    public func seek(_ group: ConsumerGroup, to start: ReplayStart) async throws {
        try await perform { try $0.folder.reader(of: group).seek(to: start) }
    }

    public func topics() async throws -> [TopicStatus] {
        try await perform { $0.folder.status }
    }

    private struct Consumer: SequenceConsumer {
        let broker: EmbeddedBroker
        let number: Int

        func takeSequences() async throws {
            try await broker.perform { _ = try $0.member(number).reader.dispatcher.sequenceMembers.insert(number) }
        }

        func receive() async throws -> [Delivery] {
            try await Waiter.wait { waiter in
                broker.submit(for: waiter) {
                    $0.receive(for: number, waiter)
                    return nil
                }
            }
        }

        func settle(_ tags: [Delivery.Tag], _ verdict: Verdict) async throws {
            try await broker.perform {
                try $0.member(number).reader.settle(tags, verdict, by: number, at: $0.folder.now)
            }
        }
    }

    private func beginClosing() {
        try? queue.close {
            $0.end = .closed
            return nil
        }
    }

    /// - Parameter finally: called once the work is done or rejected, even if the caller has stopped waiting.
    func perform<Value: Sendable>(
        finally: @escaping @Sendable () -> Void = {}, _ work: @escaping @Sendable (BrokerThread) throws -> Value
    ) async throws -> Value {
        var isQueued = false
        defer { if !isQueued { finally() } }
        return try await Waiter.wait { waiter in
            isQueued = submit(for: waiter) { thread in
                let outcome = thread.end.map { .failure($0) } ?? Result { try work(thread) }
                return { failure in
                    finally()
                    waiter.answer(failure.map { .failure($0) } ?? outcome.mapError { MessagingError(storage: $0) })
                }
            }
        }
    }

    @discardableResult
    private func submit(for waiter: Waiter<some Sendable>, _ job: @escaping BrokerThread.Job) -> Bool {
        do {
            try queue.add(job)
            return true
        } catch .overloaded(let jobs, _) {
            waiter.answer(.failure(MessagingError(.overloaded, "\(jobs) calls wait for the disk already")))
        } catch {
            waiter.answer(.failure(MessagingError.closed))
        }
        return false
    }
}
