import ApusAgreement
import ArgumentParser

struct LearnCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "learn",
        abstract: "Simulate and draw two-phase commit, three-phase commit, Paxos or Raft under faults.",
        discussion: "Nothing is sent or stored. The help of each protocol has examples.",
        subcommands: [TwoPhase.self, ThreePhase.self, Paxos.self, Consensus.self])

    struct TwoPhase: LessonCommand {
        static let configuration = CommandConfiguration(
            commandName: "2pc", abstract: "Two-phase commit: always safe, but blocks if the coordinator fails.",
            discussion: """
                The nodes are the coordinator c and the participants p1, p2, …. The messages are \
                \(Lesson.twoPhaseKinds.joined(separator: ", ")).

                  apus learn 2pc --vote-no p2
                  apus learn 2pc --crash c@before:commit
                  apus learn 2pc --crash c@before:commit --restart c@40
                  apus learn 2pc --crash c@after:commit
                """)
        @OptionGroup var votes: Votes
        @OptionGroup var options: LearnOptions

        func lesson() throws -> Lesson {
            let cluster = try SimulatedCluster.twoPhaseCommit(
                participants: options.nodes, refusing: votes.noVoters(of: options.nodes))
            return Lesson(subject: .twoPhase, cluster: cluster, kinds: Lesson.twoPhaseKinds)
        }
    }

    struct ThreePhase: LessonCommand {
        static let configuration = CommandConfiguration(
            commandName: "3pc",
            abstract: "Three-phase commit: survives a coordinator failure, but is unsafe in a partition.",
            discussion: """
                The nodes are the coordinator c and the participants p1, p2, …. The messages are \
                \(Lesson.threePhaseKinds.joined(separator: ", ")).

                  apus learn 3pc --crash c@before:commit
                  apus learn 3pc --crash c@before:precommit
                  apus learn 3pc --partition c,p1@after:precommit
                """)
        @OptionGroup var votes: Votes
        @OptionGroup var options: LearnOptions

        func lesson() throws -> Lesson {
            let cluster = try SimulatedCluster.threePhaseCommit(
                participants: options.nodes, refusing: votes.noVoters(of: options.nodes))
            return Lesson(subject: .threePhase, cluster: cluster, kinds: Lesson.threePhaseKinds)
        }
    }

    struct Votes: ParsableArguments {
        @Option(help: ArgumentHelp("This participant cannot commit.", valueName: "node")) var voteNo: [String] = []

        func noVoters(of count: Int) throws -> [Peer] {
            try voteNo.map { try Peer.numbered("p", count).named($0, in: "--vote-no \($0)", as: "participant") }
        }
    }

    struct Paxos: LessonCommand {
        static let configuration = CommandConfiguration(
            commandName: "paxos",
            abstract: "Paxos: always safe, but stalls with dueling proposers or without a majority.",
            discussion: """
                The nodes are the proposers p1, p2, … and the acceptors a1, a2, …; with --decrees, the replicas n1, n2, …. \
                The messages are \(Lesson.paxosKinds.joined(separator: ", ")); with --decrees also \
                \(Lesson.logKinds.joined(separator: ", ")). Ballot 2.p1 is round 2 of p1.

                  apus learn paxos --crash p1@after:accept:2
                  apus learn paxos --duel
                  apus learn paxos --crash a2 --crash a3
                  apus learn paxos --decrees 3 --crash n1@after:accept:3
                """)
        @Option(help: "The number of proposers: 1 to 5. (default: 2)") var proposers: Int?
        @Option(help: "Multi-decree Paxos: agree on a log of this many commands, 1 to 20.") var decrees: Int?
        @Flag(help: "Proposers do not back off, and accept is slower than prepare.") var duel = false
        @OptionGroup var options: LearnOptions

        func lesson() throws -> Lesson {
            try require(proposers, in: 1...5, "--proposers")
            try require(decrees, in: 1...20, "--decrees")
            if proposers != nil, decrees != nil {
                throw ValidationError(
                    "--proposers cannot be combined with --decrees, where each of the --nodes proposes")
            }
            if duel, decrees == nil ? proposers == 1 : options.nodes == 1 {
                throw ValidationError("--duel needs at least two proposers")
            }
            let rivalry: Rivalry = duel ? .duels : .backsOff
            if let decrees {
                return Lesson(
                    subject: .multiPaxos,
                    cluster: .multiPaxos(replicas: options.nodes, commands: decrees, rivalry: rivalry),
                    kinds: Lesson.paxosKinds + Lesson.logKinds, isDuel: duel)
            }
            let cluster = SimulatedCluster.paxos(
                acceptors: options.nodes, proposers: proposers ?? 2, rivalry: rivalry, stagger: duel ? 3 : 6)
            return Lesson(subject: .paxos, cluster: cluster, kinds: Lesson.paxosKinds, isDuel: duel)
        }
    }

    struct Consensus: LessonCommand {
        static let configuration = CommandConfiguration(
            commandName: "raft", abstract: "Raft, as `apus server` runs it: a leader is elected, and replicates a log.",
            discussion: """
                The nodes are n1, n2, …; n1 campaigns first. The messages are \
                \(SimulatedRaftNode.Letter.kinds.joined(separator: ", ")).

                  apus learn raft --crash n1@after:append:5
                  apus learn raft --partition n1@5 --heal 60
                  apus learn raft --duel
                """)
        @Option(help: "The number of commands to replicate: 1 to 20.") var commands = 1
        @Flag(help: "Run a pre-vote before an election, as `apus server` does.") var preVote = false
        @Flag(help: "All nodes draw the same election timeouts.") var duel = false
        @OptionGroup var options: LearnOptions

        func lesson() throws -> Lesson {
            try require(commands, in: 1...20, "--commands")
            if duel, options.nodes == 1 { throw ValidationError("--duel needs at least two nodes") }
            let cluster = SimulatedRaftNode.cluster(
                nodes: options.nodes, commands: commands, preVote: preVote, inStep: duel)
            return Lesson(subject: .raft, cluster: cluster, kinds: SimulatedRaftNode.Letter.kinds, isDuel: duel)
        }
    }
}

protocol LessonCommand: ParsableCommand {
    var options: LearnOptions { get }

    /// - Throws: `ValidationError`.
    func lesson() throws -> Lesson
}

extension LessonCommand {
    /// An error from here, unlike one from `run`, comes with the usage of this subcommand.
    func validate() throws {
        _ = try options.faults(in: lesson())
    }

    func run() throws {
        print(try options.text(of: lesson()))
    }
}
