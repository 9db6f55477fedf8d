import ApusChannels
import ApusEtcd
import ApusEtcdAPI
import ApusGRPC
import ArgumentParser
import Foundation
import SwiftProtobuf

struct LeaseCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "lease", abstract: "Manage leases, which delete their keys when they expire.",
        subcommands: [Grant.self, Revoke.self, KeepAlive.self, TimeToLive.self, List.self])

    static func id(_ words: [String], or message: String) throws -> Int64 {
        let text: String = try words.only(or: message)
        guard let id = Int64(hexID: text) else {
            throw CtlFailure.arguments("bad lease ID arg (\(GoText.notANumber(text, radix: 16))), expecting ID in Hex")
        }
        return id
    }

    /// Reports the errors of lease queries with the exit status of a bad connection.
    static func ask<Reply>(_ body: () async throws -> Reply) async throws -> Reply {
        do {
            return try await body()
        } catch let error as GRPCError {
            throw CtlFailure(.badConnection, error)
        }
    }

    struct Grant: CtlLeaf {
        static let configuration = CommandConfiguration(abstract: "Create a lease.")
        @Argument(help: "Time to live, in seconds.") var words: [String] = []
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let ttl: String = try words.only(or: "lease grant command needs TTL argument")
            guard let seconds = Int64(ttl) else { throw CtlFailure.arguments("bad TTL (\(GoText.notANumber(ttl)))") }
            let response: EtcdLeaseGrantResponse
            do {
                response = try await session.client.leaseGrant(.with { $0.ttl = seconds })
            } catch let error as GRPCError where !error.isOfLogin {
                throw CtlFailure(.error, "failed to grant lease (\(error.explained))")
            }
            try session.output.show(response) {
                try response.header.json([("ID", "\(response.id)"), ("TTL", "\(response.ttl)"), ("Error", "\"\"")])
            } simple: {
                $0.line("lease \(GoText.id(response.id)) granted with TTL(\(response.ttl)s)")
            } fields: { text in
                text.header(response.header)
                text.field("ID", response.id)
                text.field("TTL", response.ttl)
            }
        }
    }

    struct Revoke: CtlLeaf {
        static let configuration = CommandConfiguration(abstract: "Revoke a lease and delete its keys.")
        @Argument(help: "Lease ID, in hexadecimal.") var words: [String] = []
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let id = try LeaseCommand.id(words, or: "lease revoke command needs 1 argument")
            let response: EtcdLeaseRevokeResponse
            do {
                response = try await session.client.leaseRevoke(.with { $0.id = id })
            } catch let error as GRPCError where !error.isOfLogin {
                throw CtlFailure(.error, "failed to revoke lease (\(error.explained))")
            }
            try session.output.confirm(response, response.header, "lease \(GoText.id(id)) revoked")
        }
    }

    struct KeepAlive: CtlLeaf {
        static let configuration = CommandConfiguration(
            commandName: "keep-alive", abstract: "Renew a lease until it ends or the command is stopped.")
        @Argument(help: "Lease ID, in hexadecimal.") var words: [String] = []
        @Flag(help: "Renew it once, then exit.") var once = false
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let id = try LeaseCommand.id(words, or: "lease keep-alive command needs lease ID as argument")
            while true {
                let response = try await LeaseCommand.ask {
                    try await session.client.leaseKeepAlive(.with { $0.id = id })
                }
                guard response.ttl > 0 else {
                    if once { throw CtlFailure(.badConnection, "etcdserver: requested lease not found") }
                    return print("lease \(GoText.id(id)) expired or revoked.")
                }
                try session.output.show(response) {
                    try response.header.json([("ID", "\(response.id)"), ("TTL", "\(response.ttl)")])
                } simple: {
                    $0.line("lease \(GoText.id(response.id)) keepalived with TTL(\(response.ttl))")
                } fields: { text in
                    text.header(response.header)
                    text.field("ID", response.id)
                    text.field("TTL", response.ttl)
                }
                if once { return }
                try await TimeSource.continuous.sleep(for: .seconds(response.ttl) / 3)
            }
        }
    }

    struct TimeToLive: CtlLeaf {
        static let configuration = CommandConfiguration(
            commandName: "timetolive", abstract: "Show the remaining time of a lease.")
        @Argument(help: "Lease ID, in hexadecimal.") var words: [String] = []
        @Flag(help: "Show its keys too.") var keys = false
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let id = try LeaseCommand.id(words, or: "lease timetolive command needs lease ID as argument")
            let request = EtcdLeaseTimeToLiveRequest.with {
                $0.id = id
                $0.keys = keys
            }
            let response = try await LeaseCommand.ask { try await session.client.leaseTimeToLive(request) }
            try session.output.show(response) {
                let keys = response.keys.map { "\"\($0.base64EncodedString())\"" }.joined(separator: ",")
                return try response.header.json([
                    ("id", "\(response.id)"), ("ttl", "\(response.ttl)"), ("granted-ttl", "\(response.grantedTtl)"),
                    ("keys", response.keys.isEmpty ? "null" : "[\(keys)]"),
                ])
            } simple: {
                $0.simple(response, showsKeys: keys)
            } fields: { text in
                text.header(response.header)
                text.field("ID", response.id)
                text.field("TTL", response.ttl)
                text.field("GrantedTTL", response.grantedTtl)
                for key in response.keys { text.quoted("Key", key) }
            }
        }
    }

    struct List: CtlLeaf {
        static let configuration = CommandConfiguration(abstract: "List all leases.")
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let response = try await LeaseCommand.ask { try await session.client.leaseLeases() }
            try session.output.show(response) {
                let leases = response.leases.map { "{\"id\":\($0.id)}" }.joined(separator: ",")
                return try response.header.json([("leases", "[\(leases)]")])
            } simple: { text in
                text.line("found \(response.leases.count) leases")
                for lease in response.leases { text.line(GoText.id(lease.id)) }
            } fields: { text in
                text.header(response.header)
                for lease in response.leases { text.field("ID", lease.id) }
            }
        }
    }
}

extension EtcdResponseHeader {
    /// Returns an object with the header's fields followed by `fields`, because Go's lease responses embed the header.
    func json(_ fields: [(String, String)]) throws -> String {
        let own = try etcdJSON.dropFirst().dropLast()
        let parts = (own.isEmpty ? [] : [String(own)]) + fields.map { "\"\($0)\":\($1)" }
        return "{\(parts.joined(separator: ","))}"
    }
}

extension CtlText {
    fileprivate mutating func simple(_ response: EtcdLeaseTimeToLiveResponse, showsKeys: Bool) {
        if response.grantedTtl == 0, response.ttl == -1 {
            return line("lease \(GoText.id(response.id)) already expired")
        }
        var text =
            "lease \(GoText.id(response.id)) granted with TTL(\(response.grantedTtl)s), remaining(\(response.ttl)s)"
        if showsKeys {
            text +=
                ", attached keys([\(response.keys.map { String(decoding: $0, as: UTF8.self) }.joined(separator: " "))])"
        }
        line(text)
    }
}
