import ApusChannels
import ApusPrimitives
import ApusStorage
import Dispatch
import Foundation

/// The only thread that touches an embedded broker's directory. All waiting jobs share one write and sync per topic.
final class BrokerThread {
    /// Does its work, and returns a completion that is called after the commit, with the broker's failure if any.
    typealias Job = @Sendable (BrokerThread) -> ((MessagingError?) -> Void)?
    typealias Wakes = (stream: AsyncStream<Void>, continuation: AsyncStream<Void>.Continuation)

    struct Member {
        let reader: GroupReader
        let credit: Int
        /// Deliveries taken for a `receive` that was cancelled at that moment. The next call gets them.
        var unclaimed: [Delivery] = []
    }

    let folder: TopicDirectory
    /// Once it is set, every job is rejected with this error.
    var end: MessagingError?
    private var members: [Int: Member] = [:]
    /// In arrival order, so that members are served fairly.
    private var receivers: [(member: Int, waiter: Waiter<[Delivery]>)] = []
    /// Whether a waiting receiver's group has more of the log to search, which the next iteration continues.
    private var isSearching: Bool = false

    init(_ folder: TopicDirectory) { self.folder = folder }

    /// How long the next iteration may wait for jobs, in milliseconds.
    private var maxWait: Int {
        guard end == nil else { return 1000 }
        return isSearching ? 0 : min(max(0, folder.nextDue - folder.now), 1000)
    }

    /// Returns after a job has set `end` to `closed`.
    func run(_ queue: WorkQueue<Job>, failed: (MessagingError) -> Void) {
        var jobs: [Job] = []
        while end?.code != .closed {
            queue.take(into: &jobs, until: .now() + .milliseconds(maxWait))
            iterate(jobs, failed: failed)
        }
        folder.unlock()
    }

    /// Does the same as `run` without blocking, for a simulation, which has only one thread.
    ///
    /// - Parameter wakes: gets an element whenever `queue` has jobs to take.
    func run(_ queue: WorkQueue<Job>, wakes: Wakes, failed: (MessagingError) -> Void) async {
        let time: TimeSource = .continuous
        var jobs: [Job] = []
        var alarm: TimeSource.Alarm?
        for await _ in wakes.stream {
            alarm?.cancel()
            queue.take(into: &jobs, until: .now())
            iterate(jobs, failed: failed)
            if end?.code == .closed { break }
            alarm = time.setAlarm(at: time.now() + .milliseconds(max(1, maxWait))) { wakes.continuation.yield() }
        }
        folder.unlock()
    }

    private func iterate(_ jobs: [Job], failed: (MessagingError) -> Void) {
        func write(_ work: () throws -> Void) -> MessagingError? {
            do { try work() } catch {
                let failure = MessagingError(.failed, ErrorText.describe(error), mayHaveHappened: true, cause: error)
                end = end ?? failure
                failed(failure)
                return failure
            }
            return nil
        }
        var failure = end ?? write { try folder.advance(to: Date().unixTime) }
        let completions = jobs.map { $0(self) }
        failure =
            failure
            ?? write {
                folder.moveDeadLetters()
                try folder.commit()
                if end != nil { try folder.sync() }
            }
        for completion in completions { completion?(failure) }
        isSearching = false
        if end == nil, !receivers.isEmpty { _ = write(deliver) }
        guard let end else { return }
        for receiver in receivers { receiver.waiter.answer(.failure(end)) }
        receivers = []
    }

    func member(_ number: Int) throws(MessagingError) -> Member {
        guard let member = members[number] else { throw MessagingError(.closed, "the consumer has left its group") }
        return member
    }

    func join(_ group: ConsumerGroup, as number: Int, credit: Int) throws {
        let reader = try folder.reader(of: group)
        reader.members += 1
        members[number] = Member(reader: reader, credit: credit)
    }

    func leave(_ number: Int) {
        guard let reader = members.removeValue(forKey: number)?.reader else { return }
        reader.members -= 1
        reader.dispatcher.leave(number)
    }

    func receive(for member: Int, _ waiter: Waiter<[Delivery]>) { receivers.append((member, waiter)) }

    private func deliver() throws {
        for (number, waiter) in receivers where !waiter.isGone {
            do {
                var member = try member(number)
                member.unclaimed.removeAll { !member.reader.dispatcher.isHeld($0.tag, by: number) }
                if member.unclaimed.isEmpty, try member.reader.prepare(for: number, credit: member.credit) {
                    member.unclaimed = member.reader.take(for: number, credit: member.credit, at: folder.now)
                }
                isSearching = isSearching || member.reader.isInterrupted
                members[number] = member
            } catch {
                waiter.answer(.failure(MessagingError(storage: error)))
            }
        }
        try folder.commit()
        for (number, waiter) in receivers {
            guard let taken = members[number]?.unclaimed, !taken.isEmpty, waiter.begin() else { continue }
            members[number]?.unclaimed = []
            waiter.answer(.success(taken))
        }
        receivers.removeAll(where: \.waiter.isGone)
    }
}

extension MessagingError {
    init(storage error: any Error) {
        switch error {
        case let error as MessagingError: self = error
        case let error as DiskError: self.init(error.isFull ? .full : .failed, error.description, cause: error)
        case let error as SegmentedLog.Damage: self.init(.corrupt, error.description)
        case let error as InstallationError: self.init(.corrupt, error.description)
        case DiskFolder.Failure.inUse(let owner): self.init(.locked, "process \(owner) has the broker's directory open")
        case DiskFolder.Failure.cannotBeMade(let cause):
            self.init(.failed, "cannot create the broker's directory: \(ErrorText.describe(cause))", cause: cause)
        default: self.init(.failed, "\(error)", cause: error)
        }
    }
}
