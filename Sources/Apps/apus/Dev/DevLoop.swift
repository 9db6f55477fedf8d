import ApusDeployment
import ApusRuntime
import ApusText
import Foundation
import Logging
import ServiceLifecycle

/// Builds the application after every change, and keeps the last good build running.
struct DevLoop: Service {
    let platform: DevPlatform
    let gateway: DevGateway
    let product: String?
    let separatesComponents: Bool
    let logger: Logger

    func run() async throws {
        try await runUntilShutdown {
            var current: DevRun?
            do {
                try await watch(&current)
            } catch {
                await current?.stop()
                throw error
            }
        }
    }

    private func watch(_ current: inout DevRun?) async throws {
        // Its supervisor locks the data directory against a second `apus dev`.
        try await platform.supervisor.waitUntilReady(within: DevPlatform.startTimeout)
        var builder = DevBuilder(platform: platform, product: product)
        var watcher = SourceWatcher(directory: ".")
        for number in 1... {
            say(
                FileManager.default.fileExists(atPath: ".build/debug")
                    ? "Building." : "Building. The first build takes some minutes.")
            let began = ContinuousClock.now
            var elapsed: String { String(format: "%.1f s", (ContinuousClock.now - began) / .seconds(1)) }
            do {
                let build = try await builder.build(number: number)
                say("Build \(number) took \(elapsed).")
                try await replace(&current, with: build)
                say("Build \(number) is running. Watching for changes; Ctrl-C stops everything.")
            } catch {
                try Task.checkCancellation()
                let state = current == nil ? "Waiting for a change." : "The last good build is running."
                say("Build \(number) failed after \(elapsed): \(error)\n\(state)")
            }
            try await watcher.waitForChange()
        }
    }

    /// Stops the old processes first, because the new ones take over their names and files.
    private func replace(_ current: inout DevRun?, with build: DevBuild) async throws {
        let previous = current?.build
        await current?.stop()
        current = nil
        do {
            current = try await start(build)
        } catch {
            if let previous, !Task.isCancelled {
                say("The new build does not start. Returning to the last good build.")
                current = try? await start(previous)
            }
            throw error
        }
    }

    private func start(_ build: DevBuild) async throws -> DevRun {
        try Task.checkCancellation()
        let run = try DevRun.start(build, on: platform, separately: separatesComponents, logger: logger)
        do {
            let instances = try await run.supervisor.waitUntilReady(within: DevPlatform.startTimeout)
            try await gateway.route(to: run.members)
            say(try await DevSummary(build: build, platform: platform, url: gateway.url).text(instances: instances))
            return run
        } catch {
            await run.stop()
            throw error
        }
    }

    private func say(_ text: String) { StandardStream.output.print(text) }
}
