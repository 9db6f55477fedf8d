import ApusEtcdAPI
import ApusPrimitives
import ApusResilience
import Foundation

/// A temporary fault that is injected into the cluster.
enum Fault: String, CaseIterable, Sendable {
    /// Kills one member with SIGKILL, and restarts it.
    case kill
    /// Kills all members simultaneously, and restarts them.
    case killAll = "kill-all"
    /// Sends SIGSTOP and later SIGCONT. To the member, every clock seems to jump.
    case pause
    /// Shifts the wall clock of one member by up to twelve hours in either direction, and sometimes resets it.
    case clock
    /// Drops all packets between one member and the others.
    case partition
    /// Drops the packets that one member sends to the others.
    case mute
    /// Drops the packets that the others send to one member.
    case deafen
    /// Fills the disk of one member.
    case disk
    /// Transfers leadership to another member.
    case transfer
    /// Removes a member, and adds a new one.
    case replace
}

/// Injects one fault after another until a deadline, and leaves the cluster healed.
struct Attacker {
    let cluster: Cluster
    let faults: [Fault]
    private(set) var random: SeededRandom
    private(set) var done: [Fault: Int] = [:]
    let say: @Sendable (String) -> Void

    init(_ cluster: Cluster, faults: [Fault], seed: UInt64, say: @escaping @Sendable (String) -> Void) {
        self.cluster = cluster
        self.faults = faults
        self.say = say
        random = SeededRandom(seed: seed)
    }

    mutating func run(until end: ContinuousClock.Instant) async throws {
        while ContinuousClock.now < end {
            try await rest(500...3_000)
            guard let fault = faults.randomElement(using: &random) else { return }
            let leader = await cluster.leader()
            // Half of the faults are aimed at the leader.
            var victim = Int.random(in: 1...cluster.size, using: &random)
            if Bool.random(using: &random), let leader { victim = leader }
            say("\(fault.rawValue) \(victim)\(victim == leader ? ", who leads" : "")")
            done[fault, default: 0] += 1
            try await perform(fault, on: victim, leader: leader)
        }
    }

    private mutating func rest(_ milliseconds: ClosedRange<Int>) async throws {
        try await TimeSource.continuous.sleep(for: .milliseconds(Int.random(in: milliseconds, using: &random)))
    }

    private mutating func perform(_ fault: Fault, on victim: Int, leader: Int?) async throws {
        let others = (1...cluster.size).filter { $0 != victim }
        switch fault {
        case .kill:
            cluster[victim]?.destroy()
            try await rest(100...4_000)
            try cluster[victim]?.start()
        case .killAll:
            for number in 1...cluster.size { cluster[number]?.destroy() }
            for number in 1...cluster.size { try cluster[number]?.start() }
            try await rest(1_000...2_000)
        case .pause:
            cluster[victim]?.signal(SIGSTOP)
            try await rest(200...5_000)
            cluster[victim]?.signal(SIGCONT)
        case .clock:
            let offset = Int64.random(in: 60...43_200, using: &random)
            try cluster[victim]?.moveClock(to: Bool.random(using: &random) ? offset : -offset)
            try await rest(500...5_000)
            // In half of the cases the clock stays shifted.
            if Bool.random(using: &random) { try cluster[victim]?.moveClock(to: 0) }
        case .partition: try await dropPackets(others.flatMap { [(victim, $0), ($0, victim)] })
        case .mute: try await dropPackets(others.map { (victim, $0) })
        case .deafen: try await dropPackets(others.map { ($0, victim) })
        case .disk:
            try cluster[victim]?.fillDisk()
            try await rest(1_000...4_000)
            try cluster[victim]?.emptyDisk()
            // Restart a member that exited because of the full disk, as a supervisor would.
            if cluster[victim]?.hasEnded == true { try cluster[victim]?.start() }
        case .transfer:
            guard let leader, let target = (1...cluster.size).filter({ $0 != leader }).randomElement(using: &random)
            else { return }
            let members = (try? await cluster.endpoints[leader - 1].members()) ?? []
            guard let member = members.first(where: { $0.peerUrls.contains(Server.peerURL(target)) }) else { return }
            // The leader may have changed meanwhile.
            try? await cluster.endpoints[leader - 1].moveLeader(to: member.id)
        case .replace:
            do {
                try await cluster.replace(victim)
                try await cluster.waitUntilHealthy(within: .seconds(60))
            } catch {
                say("could not replace \(victim): \(error)")
                throw error
            }
        }
    }

    private mutating func dropPackets(_ links: [(Int, Int)]) async throws {
        for (from, to) in links { try cluster.lab.dropPackets(from: from, to: to) }
        try await rest(1_000...6_000)
        for (from, to) in links { try cluster.lab.heal(from: from, to: to) }
    }
}
