import ApusAgreement
import ApusPrimitives
import ApusRaft

/// The Raft core as a simulated node of `ApusAgreement`, with a client that proposes the commands one at a time.
struct SimulatedRaftNode: AgreementNode {
    struct Letter: AgreementMessage {
        static let kinds = [
            "request-vote", "vote", "request-pre-vote", "pre-vote", "append", "stored", "mismatch", "heartbeat",
            "alive",
        ]

        let message: ApusRaft.Message

        var kind: String { words.kind }
        var description: String { "\(words.kind)\(words.details), term \(message.term)" }

        private var words: (kind: String, details: String) {
            switch message.body {
            case .voteRequest: ("request-vote", "")
            case .vote(let granted): ("vote", granted ? " yes" : " no")
            case .preVoteRequest: ("request-pre-vote", "")
            case .preVote(let granted): ("pre-vote", granted ? " yes" : " no")
            case .append(_, _, let entries, let commitIndex):
                ("append", " \(entries.isEmpty ? "nothing" : entries.listed), committed to #\(commitIndex)")
            case .appendAccepted(let index): ("stored", " to #\(index)")
            case .appendRejected(let index, _, _): ("mismatch", " at #\(index)")
            case .heartbeat(let commitIndex, _): ("heartbeat", ", committed to #\(commitIndex)")
            case .heartbeatAnswer: ("alive", "")
            // The simulation uses no snapshots, reads, forwarded proposals or leadership transfers.
            case .snapshot, .snapshotProgress, .timeoutNow, .proposal, .readRequest, .readAnswer: ("other", "")
            }
        }
    }

    struct Record: CustomStringConvertible {
        let hardState: HardState
        let entries: [Entry]

        var description: String {
            guard entries.isEmpty else { return "\(entries.listed), term \(hardState.term)" }
            return "term \(hardState.term)" + (hardState.votedFor.map { ", vote for \($0.peer)" } ?? "")
        }
    }

    private var raft: Raft
    private var standing: Standing
    private var hardState: HardState
    private let commands: [String]
    private let campaignsAtOnce: Bool

    /// - Parameter inStep: every node draws the same timeouts.
    static func cluster(nodes count: Int, commands: Int, preVote: Bool, inStep: Bool) -> SimulatedCluster {
        let ids = (1...count).map { NodeID(UInt64($0)) }
        let commands = (1...commands).map { "v\($0)" }
        return SimulatedCluster(peers: ids.map(\.peer)) {
            (peer, records, random) -> any AgreementNode<Letter, Record> in
            var state = PersistentState.bootstrap(Configuration(voters: ids))
            for record in records {
                state.hardState = record.hardState
                if let first = record.entries.first { state.entries.removeAll { $0.index >= first.index } }
                state.entries += record.entries
            }
            var options = RaftOptions()
            (options.electionTicks, options.heartbeatTicks, options.preVote) = (Timing.timeout, Timing.resend, preVote)
            let id = ids.first { $0.peer == peer } ?? ids[0]
            let raft = Raft(
                id: id, state: state, applied: .zero, options: options, random: inStep ? SeededRandom(seed: 1) : random)
            return SimulatedRaftNode(
                raft: raft, standing: raft.standing, hardState: state.hardState, commands: commands,
                campaignsAtOnce: records.isEmpty && (inStep || id == ids[0]))
        } isDone: { _, decided in
            commands.allSatisfy(decided.contains)
        }
    }

    var situation: String {
        "is \(standing.role.name) in term \(standing.term), with a log to #\(raft.lastIndex), committed to #\(raft.commitIndex)"
    }

    mutating func start() -> Effects<Letter, Record> {
        if campaignsAtOnce { raft.campaign() }
        return effects()
    }

    mutating func receive(_ letter: Letter, from sender: Peer) -> Effects<Letter, Record> {
        raft.step(letter.message)
        return effects()
    }

    mutating func tick() -> Effects<Letter, Record> {
        raft.tick()
        if raft.standing.role == .leader, raft.commitIndex == raft.lastIndex {
            let known = raft.entries(from: raft.firstIndex).map(\.value)
            // A rejected proposal is repeated at the next tick.
            if let next = commands.first(where: { !known.contains($0) }) { _ = try? raft.propose([Bytes(next)]) }
        }
        return effects()
    }

    /// The simulator writes before it sends, so each write can be reported as persisted immediately.
    private mutating func effects() -> Effects<Letter, Record> {
        var effects = Effects<Letter, Record>()
        while let ready = raft.nextReady() {
            effects.messages += ready.messages.map { ($0.to.peer, Letter(message: $0)) }
            if let write = ready.write {
                hardState = write.hardState ?? hardState
                if write.mustSync { effects.records.append(Record(hardState: hardState, entries: write.entries)) }
                raft.persisted(through: write.sequence)
            }
            let reason = raft.standing.role == .leader ? "a majority has stored it" : "the leader said so"
            effects.decisions += ready.committed.map {
                Decision($0.value, slot: Int($0.index.rawValue), because: reason)
            }
            if let last = ready.committed.last { raft.applied(through: last.index) }
        }
        if raft.standing.role != standing.role || standing.role == .candidate && raft.standing.term != standing.term {
            effects.notes = ["becomes \(raft.standing.role.name) in term \(raft.standing.term)"]
        }
        standing = raft.standing
        return effects
    }
}

extension NodeID {
    fileprivate var peer: Peer { Peer("n\(rawValue)") }
}

extension Entry {
    fileprivate var value: String { if case .command(let command) = payload { command.text } else { "no-op" } }
}

extension [Entry] {
    fileprivate var listed: String { map { "#\($0.index) \($0.value)" }.joined(separator: " ") }
}

extension Standing.Role {
    fileprivate var name: String { self == .preCandidate ? "pre-candidate" : "\(self)" }
}
