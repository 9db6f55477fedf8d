import ApusApp
import ApusDeployment
import ApusPrimitives
import ApusRuntime
import ApusText
import Foundation
import ServiceLifecycle

/// Builds the application after every change, and keeps the last good build running.
struct DevLoop: Service {
    let platform: DevPlatform
    let gateway: DevGateway
    let product: String?
    let separatesComponents: Bool
    let resetsData: Bool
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
        var needsReset: Bool = resetsData
        for number in 1... {
            say(
                FileManager.default.fileExists(atPath: ".build/debug")
                    ? "Building." : "Building. The first build takes some minutes.")
            let began = ContinuousClock.now
            var elapsed: String { String(format: "%.1f s", (ContinuousClock.now - began) / .seconds(1)) }
            do {
                let build = try await builder.build(number: number)
                say("Build \(number) took \(elapsed).")
                if needsReset {
                    try await build.app.resetData(in: URL(filePath: platform.root), at: platform.location)
                    needsReset = false
                    say("The application's data in \(platform.root) was deleted.")
                }
                try await replace(&current, with: build)
                say("Build \(number) is running. Watching for changes; Ctrl-C stops everything.")
            } catch {
                try Task.checkCancellation()
                let state = current == nil ? "Waiting for a change." : "The last good build is running."
                say("Build \(number) failed after \(elapsed): \(ErrorText.describe(error))\n\(state)")
            }
            try await watcher.waitForChange()
        }
    }

    /// Stops the old processes first, because the new ones take over their names and files.
    private func replace(_ current: inout DevRun?, with build: DevBuild) async throws {
        let previous = current?.build
        await current?.stop()
        current = nil
        let before: [String]? = await breakingMigrations(of: previous)
        do {
            current = try await start(build)
        } catch {
            guard !Task.isCancelled else { throw error }
            if let before, let label = await breakingMigrations(of: previous)?.first(where: { !before.contains($0) }) {
                say(
                    "The new build does not start, and the last good build cannot run after its breaking migration "
                        + "(\(label)). Correct the new build.")
            } else if let previous {
                say("The new build does not start. Returning to the last good build.")
                current = try? await start(previous)
            }
            say("If the migrations do not match the data, `apus dev --reset` deletes the data and starts afresh.")
            throw error
        }
    }

    /// Returns nil without a build, or if its data cannot be read.
    private func breakingMigrations(of build: DevBuild?) async -> [String]? {
        try? await build?.app.breakingMigrations(at: platform.location)
    }

    private func start(_ build: DevBuild) async throws -> DevRun {
        try Task.checkCancellation()
        let run = try DevRun.start(build, on: platform, separately: separatesComponents, logger: logger)
        do {
            let instances = try await run.supervisor.waitUntilReady(within: DevPlatform.startTimeout)
            try await gateway.route(to: run.members, of: build.app)
            say(try await DevSummary(build: build, platform: platform, url: gateway.url).text(instances: instances))
            return run
        } catch {
            await run.stop()
            throw error
        }
    }

    private func say(_ text: String) { StandardStream.output.print(text) }
}
