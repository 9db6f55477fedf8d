import ApusChannels
import ApusObservability
import ApusPrimitives
package import ApusResilience
package import ApusSQL
package import Logging
import ServiceLifecycle

/// Runs the background work of one process on one database: sagas, workflows and jobs.
///
/// It has the lease, the clock and the shutdown. Each table has a `RunQueue`, which claims its runs, and a `RunDriver`,
/// which executes them. docs/internals/runner.md has the design.
package final class Runner: Sendable {
    package struct Settings: Sendable {
        let claimTTL: Duration
        let pollInterval: Duration
        let shutdownTimeout: Duration

        package init(claimTTL: Duration, pollInterval: Duration, shutdownTimeout: Duration) {
            self.claimTTL = claimTTL
            self.pollInterval = pollInterval
            self.shutdownTimeout = shutdownTimeout
        }
    }

    let database: any SQLDatabase
    /// The name of the instance, which stays the same after a restart.
    let owner: String
    let settings: Settings
    let time: TimeSource
    let clock: SteadyClock
    let logger: Logger
    let lease: RunLease
    let crashes: CrashLog
    private let state: Locked<(stoppingSince: MonotonicTime?, hasRun: Bool)> = Locked((nil, false))

    package init(
        database: any SQLDatabase, owner: String, settings: Settings, time: TimeSource,
        wallClock: @escaping @Sendable () -> Int64, logger: Logger
    ) {
        self.database = database
        self.owner = owner
        self.settings = settings
        self.time = time
        self.logger = logger.lateBound
        clock = SteadyClock(wallClock)
        lease = RunLease(database: database, clock: clock, time: time, ttl: settings.claimTTL, logger: self.logger)
        crashes = CrashLog(database: database)
    }

    /// The beginning of a graceful shutdown; nil before it.
    var stoppingSince: MonotonicTime? { state.withLock { $0.stoppingSince } }

    /// Executes the runs of its drivers until a graceful shutdown, or until the task is cancelled.
    ///
    /// It can be called again after a cancellation. Database errors are retried forever.
    package func run(_ drivers: [any RunDriver]) async {
        for driver in drivers { driver.runnerChanged(isRunning: true) }
        defer { for driver in drivers { driver.runnerChanged(isRunning: false) } }
        await withGracefulShutdownHandler {
            // A runner that was paused when the shutdown began runs once more, so that its sagas can finish.
            guard state.withLock({ $0.stoppingSince == nil || $0.hasRun }) else { return }
            state.withLock { $0.hasRun = true }
            await withTaskGroup(of: Void.self) { group in
                group.addTask { await self.lease.keep(claimsOf: drivers.map(\.queue)) }
                await withDiscardingTaskGroup { loops in
                    for driver in drivers { loops.addTask { await driver.queue.run(driver) } }
                }
                group.cancelAll()
            }
        } onGracefulShutdown: {
            let now: MonotonicTime = self.time.now()
            self.state.withLock { $0.stoppingSince = $0.stoppingSince ?? now }
            for driver in drivers {
                driver.slotsChanged(active: driver.queue.claims.count)
                driver.queue.wake()
            }
        }
    }
}
