import ApusApp
import ApusDeployment
import ApusPrimitives
import ApusText
import Foundation
import ServiceLifecycle

/// The running processes of one build. Each build has its own supervisor, because the components can change.
struct DevRun: Sendable {
    /// A process with one component, the partitioned ones, or all of them.
    struct Member: Sendable {
        let name: String
        let port: Int
        let routes: [AppDescription.Route]

        /// The name that the supervisor gives the process.
        var instance: String { "\(name)-1" }
    }

    let build: DevBuild
    let members: [Member]
    let supervisor: LocalSupervisor
    private let group: ServiceGroup
    private let task: Task<Void, Never>

    /// Starts the processes without waiting for them. The caller must call `stop`.
    static func start(_ build: DevBuild, on platform: DevPlatform, separately: Bool, logger: Logger) throws -> DevRun {
        let groups = separately ? build.app.processGroups : [(build.app.name, build.app.components)]
        let ports = try LoopbackPorts.free(groups.count)
        let members = zip(groups, ports).map {
            Member(name: $0.name, port: $1, routes: $0.components.flatMap(\.routes))
        }
        let plans = zip(members, groups).map { member, group in
            var command = ProcessCommand(
                build.program, separately ? ["run"] + group.components.map(\.name) : ["run"],
                environment: platform.environment)
            command.environment["APUS_PORT"] = "\(member.port)"
            command.environment["APUS_INSTANCE"] = member.instance
            return DevPlatform.plan(member.name, command, port: member.port)
        }
        let supervisor = try LocalSupervisor(plans, folder: platform.directory) { StandardStream.output.print("\($0)") }
        let logs = members.map { DevLog(instance: $0.instance, path: supervisor.log(of: $0.instance)) }
        // A follower must not open the log of the previous build.
        for log in logs { unlink(log.path) }
        let group = ServiceGroup(services: [supervisor], logger: logger)
        // The task is detached so that only `stop` ends the processes, and always gracefully.
        let task = Task.detached {
            await withDiscardingTaskGroup { followers in
                for log in logs { followers.addTask { await log.follow() } }
                do { try await group.run() } catch {
                    StandardStream.error.print("The supervisor failed: \(ErrorText.describe(error))")
                }
                followers.cancelAll()
            }
        }
        return DevRun(build: build, members: members, supervisor: supervisor, group: group, task: task)
    }

    /// Returns when all processes have ended, even if the caller is cancelled.
    func stop() async {
        await group.triggerGracefulShutdown()
        await task.value
    }
}
