import Foundation

/// Gives each member its own network namespace, and joins them by a bridge. The bridge is in the network namespace of
/// this process, so nothing remains when the process exits.
final class Lab: Sendable {
    /// The IDs of the processes that keep the members' network namespaces alive.
    private let holders: [Int: Int32]

    static func address(_ member: Int) -> String { "10.99.0.\(member)" }

    /// - Throws: `Shell.Failure` if network namespaces are not allowed.
    init(members: Int) throws {
        try Shell.run("ip", "link", "add", "apus0", "type", "bridge")
        try Shell.run("ip", "addr", "add", "10.99.0.254/24", "dev", "apus0")
        try Shell.run("ip", "link", "set", "apus0", "up")
        var holders: [Int: Int32] = [:]
        for member in 1...members {
            let holder = try Shell.start(["unshare", "--net", "sleep", "infinity"], output: URL(filePath: "/dev/null"))
            holders[member] = holder.processIdentifier
            // The new namespace exists as soon as the holder's namespace differs from ours.
            while try Self.namespace("self") == Self.namespace("\(holder.processIdentifier)") {}
            try Shell.run(
                "ip", "link", "add", "member\(member)", "type", "veth", "peer", "name", "eth0", "netns",
                "\(holder.processIdentifier)")
            try Shell.run("ip", "link", "set", "member\(member)", "master", "apus0", "up")
        }
        self.holders = holders
        for member in 1...members {
            try run(in: member, "ip", "link", "set", "lo", "up")
            try run(in: member, "ip", "addr", "add", "\(Self.address(member))/24", "dev", "eth0")
            try run(in: member, "ip", "link", "set", "eth0", "up")
        }
    }

    private static func namespace(_ process: String) throws -> String {
        try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(process)/ns/net")
    }

    /// Returns the prefix that runs a command in the network namespace of a member.
    func commandPrefix(_ member: Int) -> [String] {
        ["nsenter", "--net", "--target", "\(holders[member] ?? 0)"]
    }

    private func run(in member: Int, _ command: String...) throws {
        let process = try Shell.start(commandPrefix(member) + command, output: URL(filePath: "/dev/null"))
        process.waitUntilExit()
        guard process.terminationStatus == 0 else {
            throw Shell.Failure(description: "\(command.joined(separator: " ")) in the network of \(member)")
        }
    }

    /// Drops the packets from `from` to `to`, by directing them to a MAC address that no interface has.
    func dropPackets(from: Int, to: Int) throws {
        try run(
            in: from, "ip", "neigh", "replace", Self.address(to), "lladdr", "02:00:00:00:00:99", "dev", "eth0", "nud",
            "permanent")
    }

    func heal(from: Int, to: Int) throws {
        try run(in: from, "ip", "neigh", "flush", "to", Self.address(to), "dev", "eth0", "nud", "permanent")
    }
}
