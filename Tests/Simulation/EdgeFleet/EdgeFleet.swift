import ApusObservability
import ArgumentParser
import Foundation
import TestSupport

/// Thousands of edge nodes in one process, against real centers on a real control plane.
@main
struct EdgeFleet: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "edge-fleet",
        abstract: "Take a simulated fleet through updates and failures, check it, and print what it cost.")

    @Option(help: "Edge nodes; each needs three open files.") var nodes = 5_000
    @Option(help: "It runs at least so long.") var seconds = 600
    @Option(help: "Between two syncs of a node, in milliseconds.") var syncMilliseconds = 10_000
    @Option(help: "Of each node's link, in milliseconds.") var roundTripMilliseconds = 300
    @Option(help: "The share of the segments that are lost.") var loss = 0.05
    @Option(help: "Members of the control plane.") var members = 3
    @Option(help: "Of the roads, the losses and the outages.") var seed: UInt64 = 1
    @Option(help: "The program for centers and control plane (the one beside this).") var apus: String?

    var interval: Duration { .milliseconds(syncMilliseconds) }
    var roundTrip: Duration { .milliseconds(roundTripMilliseconds) }

    func validate() throws {
        guard nodes >= 100, syncMilliseconds >= 100, roundTripMilliseconds >= 0, (0...0.5).contains(loss),
            (1...7).contains(members)
        else { throw ValidationError("it needs 100 nodes, 100 ms between syncs, a loss up to 0.5, and 1 to 7 members") }
    }

    /// An interrupt must not leave the servers behind.
    func run() async throws {
        let task = Task { try await play() }
        let interrupts = [SIGINT, SIGTERM].map { number in
            // Not SIG_IGN, which the servers would inherit.
            signal(number) { _ in }
            let source = DispatchSource.makeSignalSource(signal: number)
            source.setEventHandler { task.cancel() }
            source.resume()
            return source
        }
        defer { for source in interrupts { source.cancel() } }
        try await task.value
    }

    private func play() async throws {
        FileLimit.raise()
        let folder = try TemporaryDirectory()
        let program = try apus.map { URL(filePath: $0) } ?? BuiltProgram.url("apus")
        let cloud = try await SimulatedCloud(self, program: program.path(percentEncoded: false), folder: folder)
        var story = try FleetStory(self, cloud: cloud, folder: folder)
        defer { print((["| what | measured |", "| --- | --- |"] + story.rows).joined(separator: "\n")) }
        do {
            try await story.play()
        } catch {
            await cloud.stop()
            throw Broken("\(error)\n\(cloud.logs)")
        }
        await cloud.stop()
    }
}

/// An invariant of the fleet that was violated.
struct Broken: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}
