import ApusPrimitives
package import ApusSQL
import Dispatch

extension PostgresDatabase: CrashStoring {
    /// Uses `endings` and no task: trapped threads may hold the schema's lock, `pool` and the cooperative pool.
    package var crashStorage: CrashStorage? {
        .table(self) { [endings] statement in
            let ended = DispatchSemaphore(value: 0)
            let caller = PostgresJob.Caller(
                begin: { true }, resume: { _ in ended.signal() }, isCancelled: Locked(false))
            endings.enqueue(
                PostgresJob(
                    work: .body { _ = try $0.run(statement) }, route: .init(lane: .open, writes: true, use: .held),
                    caller: caller))
            ended.wait()
        }
    }
}
