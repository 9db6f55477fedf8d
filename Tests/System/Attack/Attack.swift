import ApusEtcdAPI
import ApusKV
import ApusPrimitives
import ApusResilience
import ArgumentParser
import Foundation

/// Injects faults into a cluster of real processes, and checks the history of its responses.
@main
struct Attack: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Attacks a control plane of real processes in network namespaces, and checks every response.",
        discussion: """
            Starts the members with etcd's flags, each with its own network and disk. Clients write and read a few \
            keys at all members, watch them and hold leases. Meanwhile members are killed, paused, partitioned and \
            replaced, their disks fill up and their clocks jump. Then all faults are healed and the history is \
            checked: it is strictly serializable, no acknowledged write is lost or applied twice, each watcher saw \
            every change once and in order, every lease expired and none too early, and all members have the same \
            data. Needs root.
            """)

    @Option(help: "The program under attack, with its arguments: 'path/to/apus server', or 'etcd'.")
    var program: String

    @Option(help: "The duration of the attack.")
    var seconds = 60

    @Option(help: "The seed for the faults and the clients' choices.")
    var seed: UInt64 = 1

    @Option(help: "The number of members: 3 or 5.")
    var members = 3

    @Option(help: "The number of clients.")
    var clients = 8

    @Option(help: "Milliseconds between two operations of a client.")
    var pause = 10

    @Option(help: "Only these faults, separated by commas: \(Fault.allCases.map(\.rawValue).joined(separator: ", ")).")
    var faults = Fault.allCases.map(\.rawValue).joined(separator: ",")

    @Option(help: "The directory for the members' logs and the history of a failed run.")
    var folder = "/tmp/apus-attack"

    func run() async throws {
        guard ProcessInfo.processInfo.environment["APUS_ATTACK_INSIDE"] != nil else { return try enter() }
        var chosen = try faults.split(separator: ",").map { name in
            guard let fault = Fault(rawValue: String(name)) else {
                throw ValidationError("There is no fault '\(name)'.")
            }
            return fault
        }
        let work = URL(filePath: folder)
        try FileManager.default.createDirectory(at: work, withIntermediateDirectories: true)
        let cluster = try Cluster(
            size: members, program: program.split(separator: " ").map(String.init), work: work)
        defer { cluster.stop() }
        try await cluster.waitUntilHealthy(within: .seconds(60))
        if chosen.contains(.clock), try !cluster.canMoveClocks() {
            print("no clock is moved: the program does not ask libc for the time of day")
            chosen.removeAll { $0 == .clock }
        }
        let holders = LeaseHolders(endpoints: cluster.endpoints, seed: seed)
        let workload = Workload(endpoints: cluster.endpoints, seed: seed, interval: .milliseconds(pause))
        let (attacker, log) = try await attack(cluster, workload, holders, chosen)
        let begun = ContinuousClock.now
        let violations =
            HistoryChecker.check(operations: workload.history, log: log, watched: workload.seen)
            + LeaseTerm.check(holders.history)
        report(workload, holders, attacker, log, violations)
        print("checked in \(ContinuousClock.now - begun)")
        guard violations.isEmpty else { throw ExitCode.failure }
    }

    /// Starts this program again in new namespaces, so that nothing it creates outlives it. The loopback interface is
    /// brought up because Foundation needs it.
    private func enter() throws {
        let own = try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
        let process = Process()
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments =
            [
                "APUS_ATTACK_INSIDE=1", "unshare", "--net", "--mount", "--pid", "--fork", "--kill-child",
                "--mount-proc", "sh", "-c", "ip link set lo up && exec \"$0\" \"$@\"", own,
            ] + CommandLine.arguments.dropFirst()
        try process.run()
        process.waitUntilExit()
        throw ExitCode(process.terminationStatus)
    }

    private func attack(
        _ cluster: Cluster, _ workload: Workload, _ holders: LeaseHolders, _ chosen: [Fault]
    ) async throws -> (Attacker, [Change]) {
        let begun = ContinuousClock.now
        var attacker = Attacker(cluster, faults: chosen, seed: seed) { text in
            print("\(begun.duration(to: .now).formatted(.units(allowed: [.seconds], width: .narrow))) \(text)")
            // Flush, so that a long run also shows its progress when the output is a file.
            fflush(nil)
        }
        // The last revision that watchers must see. It is set when the clients have finished.
        let last = Locked<Int64?>(nil)
        return try await withThrowingTaskGroup(of: Void.self) { group in
            for client in 1...clients { group.addTask { await workload.runClient(client) } }
            for holder in 1...members { group.addTask { await holders.run(holder) } }
            for watcher in 1...members {
                group.addTask { await workload.runWatcher(watcher, start: 2) { last.withLock { $0 } } }
            }
            do {
                try await attacker.run(until: begun + .seconds(seconds))
                try await cluster.waitUntilHealthy(within: .seconds(90))
                workload.finish()
                holders.finish()
                for _ in 1...clients + members { try await group.next() }
                let log = try await finalLog(cluster)
                last.withLock { $0 = log.last?.revision ?? 1 }
                try await TimeSource.continuous.sleep(for: .milliseconds(10))
                try await group.waitForAll()
                return (attacker, log)
            } catch {
                workload.finish()
                holders.finish()
                group.cancelAll()
                throw error
            }
        }
    }

    /// Returns all changes, and checks that every member reports the same ones.
    private func finalLog(_ cluster: Cluster) async throws -> [Change] {
        let revision = try await cluster.endpoints[0].range(Workload.prefix, serializable: false).header.revision
        var logs: [[Change]] = []
        var hashes: Set<UInt32> = []
        for endpoint in cluster.endpoints {
            // A linearizable read makes sure that the member has reached the revision.
            _ = try await endpoint.range(Workload.prefix, serializable: false)
            logs.append(try await self.log(of: endpoint, upTo: revision))
            hashes.insert(try await endpoint.hash(at: revision).hash)
        }
        guard hashes.count == 1, logs.allSatisfy({ $0 == logs[0] }) else {
            throw Shell.Failure(
                description:
                    "members differ: \(logs.map(\.count)) changes, \(hashes.count) hashes at revision \(revision)")
        }
        return logs[0]
    }

    /// Reads the changes of all keys by a watch. A long history takes several watches, because each has a time limit.
    private func log(of endpoint: Endpoint, upTo revision: Int64) async throws -> [Change] {
        var log: [Change] = []
        var known: Int64 = 1
        while known < revision {
            let before = known
            do {
                try await endpoint.watch(.all, from: known + 1) { response in
                    let changes = response.events.map(Change.init).filter { $0.revision <= revision }
                    log += changes.filter { $0.key.hasPrefix(Workload.prefix) }
                    known = response.events.last?.kv.modRevision ?? known
                    return known < revision
                }
            } catch  where known > before {
                continue
            }
        }
        return log
    }

    private func report(
        _ workload: Workload, _ holders: LeaseHolders, _ attacker: Attacker, _ log: [Change], _ violations: [String]
    ) {
        let counts = workload.counts
        let leases = holders.history
        let done = attacker.done.sorted { $0.key.rawValue < $1.key.rawValue }
        print(
            """
            seed \(seed), \(seconds) s, \(members) members: \(counts.completed) operations completed, \(counts.unknown) without \
            a response, \(log.count) changes, \(workload.seen.map(\.changes.count).reduce(0, +)) events watched, \
            \(leases.count) leases with \(leases.map(\.keepAlives).reduce(0, +)) keep-alives
            faults: \(done.map { "\($0.value) × \($0.key.rawValue)" }.joined(separator: ", "))
            """)
        if violations.isEmpty {
            print(
                "strictly serializable, nothing lost, nothing twice, every watcher saw everything once and in order, "
                    + "no lease ended early")
        } else {
            print("BROKEN:\n" + violations.joined(separator: "\n"))
        }
    }
}
