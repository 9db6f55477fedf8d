import ApusChannels
import ApusObservability
import ApusPrimitives
public import ApusRaft
public import Logging
public import NIOCore
import NIOPosix
public import ServiceLifecycle

/// One node of a replicated state machine: all nodes apply the same commands in the same order, as long as a majority
/// of them can communicate.
///
/// `run()` starts the node. A proposal or read that is made before the start waits for it. For a tutorial, see
/// docs/guides/control-plane/replicated-state-machine.md.
///
/// A proposal returns once a majority has it on disk and this node has applied it. It takes effect at most once, even
/// if the node resends it. After an error whose `mayHaveHappened` is set, the outcome is unknown. A read sees every
/// command that was acknowledged on any node before the read started.
public final class ReplicatedNode<Machine: StateMachine>: Service {
    public let id: NodeID
    public let settings: NodeSettings
    let inbox: DriverInbox
    private let machine: Machine
    private let observer: (any NodeObserver<Machine>)?
    private let beginning: Beginning
    private let storage: any NodeStorage
    private let transport: any NodeTransport
    private let eventLoop: any EventLoop
    private let logger: Logger
    private let shared: Locked<Shared>
    private let ended = Signal<NodeError>()

    private struct Shared {
        var standing = Standing(role: .follower, term: .zero, leader: nil)
        var isRunning = false
    }

    /// - Parameters:
    ///   - id: the node's ID, unique in its cluster. A node that has lost its data must use a new ID.
    ///   - machine: the state before the first command. Pass the same state on every node.
    ///   - beginning: how this node first became a member, `.founding` or `.joining`. Pass it unchanged after a
    ///     restart.
    ///   - storage: the node's persistent data.
    ///   - observer: notified of applied entries, restored snapshots and leadership changes. The node retains it.
    ///   - eventLoop: runs the node and the state machine; by default, one of the process's shared event loops.
    public init(
        _ id: NodeID, machine: Machine, beginning: Beginning, storage: any NodeStorage, transport: any NodeTransport,
        settings: NodeSettings = NodeSettings(), observer: (any NodeObserver<Machine>)? = nil,
        eventLoop: (any EventLoop)? = nil,
        logger: Logger = Logger(label: "apus.node")
    ) {
        self.id = id
        self.settings = settings
        self.machine = machine
        self.observer = observer
        self.beginning = beginning
        self.storage = storage
        self.transport = transport
        self.eventLoop = eventLoop ?? MultiThreadedEventLoopGroup.singleton.next()
        self.logger = logger.lateBound
        inbox = DriverInbox(settings: settings)
        shared = Locked(Shared())
    }

    /// Runs the node until graceful shutdown. A leader tries to transfer leadership before it stops. Call it only once.
    ///
    /// - Throws: `NodeError` if the node cannot continue (`.failed`, `.corrupt` or `.removed`); `CancellationError`.
    public func run() async throws {
        let isFirst = shared.withLock { shared in
            defer { shared.isRunning = true }
            return !shared.isRunning
        }
        guard isFirst else { throw NodeError(.invalidRequest, "a node can run only once") }
        do {
            let driver = try await start()
            try await serve()
            await stop(driver)
            try Task.checkCancellation()
        } catch {
            let reason = error as? NodeError ?? NodeError(.failed, "the node could not start", cause: error)
            inbox.close(reason).fail(reason)
            await transport.stop()
            await storage.close()
            throw error
        }
    }

    private func serve() async throws {
        let ended = ended
        let failure: NodeError? = await cancelWhenGracefulShutdown { try? await ended.value }
        if let failure { throw failure }
        await handOver()
    }

    /// Transfers leadership before a shutdown, so that clients do not have to wait for an election.
    private func handOver() async {
        guard case .every(let tick) = settings.ticks, !Task.isCancelled, standing.role == .leader else { return }
        guard let successor: NodeID = try? await status.raft.successor else { return }
        try? await transferLeadership(to: successor, forwarding: false, ticks: settings.raft.electionTicks, tick: tick)
    }

    private func stop(_ driver: NIOLoopBound<Driver>) async {
        try? await eventLoop.submit { driver.value.end(NodeError(.stopped, "the node has stopped")) }.get()
        await transport.stop()
        await storage.close()
    }

    private func start() async throws -> NIOLoopBound<Driver> {
        var state = storage.recovered
        var known = MemberTable()
        switch beginning {
        case .founding(let members):
            known = MemberTable(members)
            if state.snapshot == nil {
                let founders = Configuration(voters: members.map(\.id))
                guard founders.voters.contains(id) else {
                    throw NodeError(.invalidRequest, "node \(id) is not among its founders \(founders.voters)")
                }
                state.snapshot = PersistentState.bootstrap(founders).snapshot
            }
        case .joining(let members): known = MemberTable(members)
        }
        let host = TypedMachine(machine, observer: observer)
        var image = NodeImage(book: known)
        if let snapshot = state.snapshot, snapshot.index > .zero {
            let read = NodeImage.reader(storage, snapshot, host.restorer())
            let restored: any StateMachine
            (image, restored) = try await NIOThreadPool.singleton.runIfActive { try read() }
            host.install(restored)
            known.learn(image.memberTable)
            if image.memberTable.removed.contains(id) {
                throw NodeError(.removed, "node \(id) was removed from its cluster")
            }
        }
        // Membership changes logged after the snapshot may contain newer addresses of the members.
        for entry in state.entries {
            if case .configuration(_, let context) = entry.payload, let book = MemberTable(decoding: context) {
                known.learn(book)
            }
        }
        let recovered = Recovered(state: state, image: image, known: known)
        let start = UncheckedTransfer((host, recovered))
        let driver = try await eventLoop.submit { self.makeDriver(start.value.0, start.value.1) }.get()
        try await transport.start(as: id, on: eventLoop) { [inbox] event in
            switch event {
            case .received(let messages): inbox.add(messages)
            case .called(let calls): inbox.add(calls)
            case .unreachable(let peer): inbox.add { $0.raft.peerUnreachable(peer) }
            case .callsLost(let peer): inbox.add { $0.callsLost(peer) }
            case .removed(let peer, let reason): inbox.add { $0.wasRemoved("node \(peer) says: \(reason)") }
            case .met(let member): inbox.add { $0.met(member) }
            }
        }
        let restoredAt = state.snapshot?.index ?? .zero
        try await eventLoop.submit {
            if restoredAt > .zero { driver.value.machine.restored(at: restoredAt) }
            driver.value.updatePeers()
            self.inbox.open { driver.eventLoop.execute { driver.value.drain() } }
            self.scheduleTicks(driver)
        }.get()
        return driver
    }

    private struct Recovered: Sendable {
        let state: PersistentState
        let image: NodeImage
        let known: MemberTable
    }

    private func makeDriver(_ host: TypedMachine<Machine>, _ recovered: Recovered) -> NIOLoopBound<Driver> {
        let (ended, shared, inbox) = (ended, shared, inbox)
        var random = SeededRandom(seed: settings.seed ?? .random(in: .min ... .max))
        let raft = Raft(
            id: id, state: recovered.state, applied: recovered.state.snapshot?.index ?? .zero, options: settings.raft,
            random: random.split())
        let parts = Driver.Parts(
            id: id, settings: settings, eventLoop: eventLoop, inbox: inbox, storage: storage, transport: transport,
            machine: host, metrics: NodeMetrics(id), logger: logger, failed: { ended.send($0) },
            memberTable: recovered.image.memberTable, known: recovered.known,
            appliedMembers: recovered.state.snapshot?.configuration.members ?? [], sessions: recovered.image.sessions)
        let driver = Driver(parts, raft: raft, random: random) { standing in
            shared.withLock { $0.standing = standing }
        }
        storage.start { event in
            switch event {
            case .persisted(let sequence): inbox.persisted(through: sequence)
            case .writable(let isWritable): inbox.add { $0.raft.storageBecame(writable: isWritable) }
            case .failed(let error): inbox.add { $0.fail(error) }
            }
        }
        return NIOLoopBound(driver, eventLoop: eventLoop)
    }

    private func scheduleTicks(_ driver: NIOLoopBound<Driver>) {
        guard case .every(let interval) = settings.ticks else { return }
        let amount = TimeAmount.nanoseconds(max(1, interval.nanoseconds))
        let inbox = inbox
        // Queue each tick in the inbox, so that messages that arrived before it are processed before any timeout.
        eventLoop.scheduleRepeatedTask(initialDelay: amount, delay: amount) { task in
            if driver.value.isEnded { task.cancel() } else { inbox.add { $0.tick() } }
        }
    }
}

extension ReplicatedNode {
    /// The node's role, term and known leader, as of the last input that it processed.
    public var standing: Standing { shared.withLock { $0.standing } }

    /// Advances the node's clock by one tick. Use it with `NodeSettings.Ticks.byHand`.
    public func tick() {
        inbox.add { $0.tick() }
    }
}

/// Whether a node founded its cluster or joined it later.
public enum Beginning: Sendable {
    /// The node is one of the cluster's initial members. Every initial member must pass the same list.
    case founding([Member])
    /// A new member of an existing cluster, added by `ReplicatedNode.change`. Pass some of the current members. The
    /// node uses their addresses until it has received the full membership from the leader.
    case joining([Member])
}

/// Hands a value to an event loop.
// Safe: the sender does not use the value again.
struct UncheckedTransfer<Value>: @unchecked Sendable {
    let value: Value

    init(_ value: Value) {
        self.value = value
    }
}
