import ApusApp
import ApusChannels
import ApusEtcd
import ApusEtcdAPI
import ApusGRPC
import ArgumentParser
import Foundation
import SwiftProtobuf

/// A lease that lives as long as a command does.
enum LeaseSession {
    /// Runs `body` with a lease, and cancels it if the lease is lost. The lease is revoked afterwards.
    static func with<Value: Sendable>(
        _ client: EtcdClient, ttlSeconds: Int64, _ body: @escaping @Sendable (Int64) async throws -> Value
    ) async throws -> Value {
        let lease = try await client.leaseGrant(.with { $0.ttl = ttlSeconds })
        return try await closing {
            _ = try? await client.leaseRevoke(.with { $0.id = lease.id })
        } after: {
            try await withThrowingTaskGroup(of: Value?.self) { group in
                group.addTask { try await body(lease.id) }
                group.addTask {
                    try await keep(client, lease)
                    return nil
                }
                defer { group.cancelAll() }
                guard let value = try await group.next() ?? nil else { throw CtlFailure(.error, "session expired") }
                return value
            }
        }
    }

    /// Returns when the lease is gone.
    private static func keep(_ client: EtcdClient, _ lease: EtcdLeaseGrantResponse) async throws {
        while true {
            try await TimeSource.continuous.sleep(for: .seconds(lease.ttl) / 3)
            guard let response = try? await client.leaseKeepAlive(.with { $0.id = lease.id }) else { continue }
            if response.ttl == 0 { return }
        }
    }
}

struct LockCommand: CtlLeaf {
    static let configuration = CommandConfiguration(
        commandName: "lock", abstract: "Acquire a lock, and hold it until the command is stopped or a program has run.",
        usage: "apus ctl lock <name> [options] [-- <program> <arguments>]",
        discussion: """
            Prints the key of the lock, and holds it until Ctrl-C. With a program, it runs that while it holds the lock, and \
            exits with its status; the program gets ETCD_LOCK_KEY and ETCD_LOCK_REV. Ctrl-C and SIGTERM go to the program, and \
            the lock is held until it has ended. If the server reports that the lease has expired, or this command is killed, \
            the program is killed, but not the processes that it has started.
            """)

    @Argument(help: "Name of the lock; program and arguments.") var words: [String] = []
    @Option(help: "Seconds until the lock is released if this command is killed.") var ttl: Int64 = 10
    @OptionGroup(title: "Global options") var global: GlobalOptions

    func run(_ session: CtlSession) async throws {
        guard let name = words.first else {
            throw CtlFailure.arguments("lock takes a lock name argument and an optional command to execute")
        }
        let program = Array(words.dropFirst())
        let client = session.client
        let status = try await LeaseSession.with(client, ttlSeconds: ttl) { lease -> Int32 in
            let lock = try await client.lock(
                .with {
                    $0.name = Data(name.utf8)
                    $0.lease = lease
                })
            if !program.isEmpty {
                return try await ChildProgram(
                    program,
                    environment: [
                        "ETCD_LOCK_KEY": String(decoding: lock.key, as: UTF8.self),
                        "ETCD_LOCK_REV": "\(lock.header.revision)",
                    ]
                ).runSupervised()
            }
            let interrupts = InterruptSignals()
            let held = try await client.range(.with { $0.key = lock.key })
            guard !held.kvs.isEmpty else { throw CtlFailure(.error, "lock lost on init") }
            try session.output.show(held)
            try await interrupts.wait()
            return 0
        }
        if status != 0 { throw CtlFailure(exitStatus: status) }
    }
}

struct ElectCommand: CtlLeaf {
    static let configuration = CommandConfiguration(
        commandName: "elect", abstract: "Take part in a leader election, or observe it.",
        usage: "apus ctl elect <name> [<proposal>] [options]",
        discussion: """
            With a proposal, it waits until it is elected, prints its key and proposal, and stays leader until Ctrl-C. With \
            --listen, it prints each new leader.
            """)

    @Argument(help: "Name of the election; value to publish as leader.") var words: [String] = []
    @Flag(name: [.long, .customShort("l")], help: "Only observe.") var listen = false
    @OptionGroup(title: "Global options") var global: GlobalOptions

    func run(_ session: CtlSession) async throws {
        guard (1...2).contains(words.count) else {
            throw CtlFailure.arguments("elect takes one election name argument and an optional proposal argument")
        }
        guard (words.count == 1) == listen else {
            throw CtlFailure.arguments(listen ? "proposal given but -l is set" : "no proposal argument but -l not set")
        }
        let name = Data(words[0].utf8)
        if listen {
            return try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await Self.show(leadersOf: name, session) }
                group.addTask { try await InterruptSignals().wait() }
                defer { group.cancelAll() }
                try await group.next()
            }
        }
        let (client, proposal) = (session.client, Data(words[1].utf8))
        try await LeaseSession.with(client, ttlSeconds: 60) { lease in
            let elected = try await client.campaign(
                .with {
                    $0.name = name
                    $0.lease = lease
                    $0.value = proposal
                })
            let interrupts = InterruptSignals()
            try session.output.show(try await client.range(.with { $0.key = elected.leader.key }))
            try await interrupts.wait()
            _ = try await client.resign(.with { $0.leader = elected.leader })
        }
    }

    private static func show(leadersOf name: Data, _ session: CtlSession) async throws {
        try await session.client.observe(.with { $0.name = name }) { leaders in
            while let leader = try await leaders.next() {
                try session.output.show(
                    EtcdRangeResponse.with {
                        $0.header = leader.header
                        $0.kvs = [leader.kv]
                        $0.count = 1
                    })
            }
        }
    }
}
