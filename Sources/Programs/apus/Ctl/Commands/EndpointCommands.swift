import ApusChannels
import ApusEtcd
import ApusEtcdAPI
import ApusGRPC
import ApusPrimitives
import ApusText
import ArgumentParser
import Foundation
import SwiftProtobuf

struct EndpointCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "endpoint", abstract: "Status, health and data hash of each member.",
        subcommands: [Status.self, Health.self, HashKV.self])

    struct Scope: ParsableArguments {
        @Flag(help: "All members of the cluster, instead of --endpoints.") var cluster = false

        /// Returns the replies by endpoint, and the last error. Each error is printed.
        func ask<Reply: Sendable>(
            _ session: CtlSession, for subject: String, _ body: (EtcdClient) async throws -> Reply
        ) async throws -> ([(String, Reply)], GRPCError?) {
            var failure: GRPCError?
            let found = try await session.eachEndpoint(ofCluster: cluster) { name, member -> (String, Reply)? in
                do {
                    let reply: Reply = try await body(member)
                    return (name, reply)
                } catch let error as GRPCError {
                    StandardStream.error.print("Failed to get the \(subject) of endpoint \(name) (\(error.explained))")
                    failure = error
                    return nil
                }
            }
            return (found.compactMap { $0 }, failure)
        }
    }

    struct Status: CtlLeaf {
        static let configuration = CommandConfiguration(
            abstract: "Version, data size, leader and Raft indexes of each member.",
            discussion: """
                Columns: endpoint, ID, version, db size, is leader, is learner, raft term, raft index, raft applied \
                index, errors.
                """)
        @OptionGroup var scope: Scope
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let (all, failure) = try await scope.ask(session, for: "status") { try await $0.status() }
            let rows = all.map { name, status in
                [
                    name, GoText.hex(status.header.memberID), status.version, GoText.size(status.dbSize),
                    "\(status.leader == status.header.memberID)", "\(status.isLearner)", "\(status.raftTerm)",
                    "\(status.raftIndex)", "\(status.raftAppliedIndex)", status.errors.joined(separator: ", "),
                ]
            }
            try session.output.show(nil) {
                let items = try all.map { "{\"Endpoint\":\"\($0.0)\",\"Status\":\(try $0.1.etcdJSON)}" }
                return "[\(items.joined(separator: ","))]"
            } simple: { text in
                for row in rows { text.line(row.joined(separator: ", ")) }
            } fields: { text in
                for (name, status) in all { text.fields(status, name) }
            } table: {
                CtlTable(
                    titles: [
                        "endpoint", "ID", "version", "db size", "is leader", "is learner", "raft term", "raft index",
                        "raft applied index", "errors",
                    ], rows: rows)
            }
            if failure != nil { throw CtlFailure(.error, "") }
        }
    }

    struct Health: CtlLeaf {
        static let configuration = CommandConfiguration(
            abstract: "Check whether each member can serve a linearizable read.")
        @OptionGroup var scope: Scope
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let all = try await session.eachEndpoint(ofCluster: scope.cluster) { name, member in
                let start = TimeSource.continuous.now()
                var error = ""
                do {
                    _ = try await member.range(.with { $0.key = Data("health".utf8) })
                } catch let failure as GRPCError where failure.code == .permissionDenied {
                    // A permission error also proves that the member is healthy.
                } catch let failure as GRPCError {
                    error = failure.explained
                }
                let took = GoText.duration(TimeSource.continuous.now() - start)
                if error.isEmpty, let alarms = try? await member.alarm(EtcdAlarmRequest()).alarms, !alarms.isEmpty {
                    error = "Active Alarm(s): " + alarms.map { "\($0.alarm.name) " }.joined()
                }
                return (name: name, took: took, error: error)
            }
            try session.output.show(nil) {
                let items = all.map { member in
                    let error = member.error.isEmpty ? "" : ",\"error\":\(GoText.quoted(Data(member.error.utf8)))"
                    return
                        "{\"endpoint\":\"\(member.name)\",\"health\":\(member.error.isEmpty),\"took\":\"\(member.took)\"\(error)}"
                }
                return "[\(items.joined(separator: ","))]"
            } simple: { text in
                for member in all {
                    if member.error.isEmpty {
                        text.line("\(member.name) is healthy: successfully committed proposal: took = \(member.took)")
                    } else {
                        StandardStream.error.print(
                            "\(member.name) is unhealthy: failed to commit proposal: \(member.error)")
                    }
                }
            } fields: { text in
                for member in all {
                    text.quoted("Endpoint", member.name)
                    text.field("Health", member.error.isEmpty)
                    text.field("Took", member.took)
                    text.field("Error", member.error)
                    text.line("")
                }
            } table: {
                CtlTable(
                    titles: ["endpoint", "health", "took", "error"],
                    rows: all.map { [$0.name, "\($0.error.isEmpty)", $0.took, $0.error] })
            }
            if all.contains(where: { !$0.error.isEmpty }) { throw CtlFailure(.error, "unhealthy cluster") }
        }
    }

    struct HashKV: CtlLeaf {
        static let configuration = CommandConfiguration(
            commandName: "hashkv", abstract: "Hash of each member's history; all should be equal.")
        @OptionGroup var scope: Scope
        @Option(help: "Hash up to this revision; 0 for the latest.") var rev: Int64 = 0
        @OptionGroup(title: "Global options") var global: GlobalOptions

        func run(_ session: CtlSession) async throws {
            let (all, failure) = try await scope.ask(session, for: "hash") { try await $0.hashKV(revision: rev) }
            try session.output.show(nil) {
                let items = try all.map { "{\"Endpoint\":\"\($0.0)\",\"HashKV\":\(try $0.1.etcdJSON)}" }
                return "[\(items.joined(separator: ","))]"
            } simple: { text in
                for (name, hash) in all { text.line("\(name), \(hash.hash)") }
            } fields: { text in
                for (name, hash) in all {
                    text.header(hash.header)
                    text.quoted("Endpoint", name)
                    text.field("Hash", hash.hash)
                    text.line("")
                }
            } table: {
                CtlTable(titles: ["endpoint", "hash"], rows: all.map { [$0.0, "\($0.1.hash)"] })
            }
            if let failure { throw failure }
        }
    }
}

extension CtlText {
    fileprivate mutating func fields(_ status: EtcdStatusResponse, _ endpoint: String) {
        header(status.header)
        quoted("Version", status.version)
        field("DBSize", status.dbSize)
        field("Leader", status.leader)
        field("IsLearner", status.isLearner)
        field("RaftIndex", status.raftIndex)
        field("RaftTerm", status.raftTerm)
        field("RaftAppliedIndex", status.raftAppliedIndex)
        field("Errors", "[\(status.errors.joined(separator: " "))]")
        quoted("Endpoint", endpoint)
        line("")
    }
}

extension EtcdAlarmType {
    var name: String {
        switch self {
        case .none: "NONE"
        case .nospace: "NOSPACE"
        case .corrupt: "CORRUPT"
        case .UNRECOGNIZED(let number): "\(number)"
        }
    }
}
