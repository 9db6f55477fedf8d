import ApusPrimitives
import Testing

@testable import ApusPostgres

struct PostgresQueueTests {
    @Test func `a job overtakes only those within its head start`() {
        let caller = PostgresJob.Caller(begin: { true }, resume: { _ in }, isCancelled: Locked(false))
        var queue = PostgresQueue()
        for seconds in [2_000, 0, 0, 1_000] {
            queue.append(
                PostgresJob(
                    work: .body { _ in }, route: .init(lane: .open), caller: caller, headStart: .seconds(seconds)))
        }
        #expect((0..<4).map { _ in queue.enter()?.headStart.components.seconds } == [2_000, 1_000, 0, 0])
    }

    @Test func `a retry does not overtake older retries`() {
        let caller = PostgresJob.Caller(begin: { true }, resume: { _ in }, isCancelled: Locked(false))
        let jobs: [PostgresJob] = (0..<5).map { _ in
            PostgresJob(work: .body { _ in }, route: .init(lane: .turn, writes: true), caller: caller)
        }
        var queue = PostgresQueue()
        for index in [1, 2, 4, 0, 3] { queue.putBack([jobs[index]]) }
        for job in jobs {
            let next: PostgresJob? = queue.enter()
            #expect(next?.submitted == job.submitted)
            queue.leave(.turn)
        }
    }
}
