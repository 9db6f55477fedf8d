import DequeModule

/// The jobs that wait, and how many connections serve each lane.
struct PostgresQueue {
    private var jobs = PostgresLane.allCases.map { _ in Deque<PostgresJob>() }
    private var room = PostgresLane.allCases.map(\.width)

    var count: Int { jobs.reduce(0) { $0 + $1.count } }

    /// Whether a job of the lane could start if it had a connection.
    func isReady(_ lane: PostgresLane) -> Bool { room[lane.rawValue] > 0 && !jobs[lane.rawValue].isEmpty }

    /// Whether a new job would wait behind others, so that it cannot change what the schedule may start.
    func isBackedUp(for job: PostgresJob) -> Bool {
        let lane: Int = job.route.lane.rawValue
        guard let last = jobs[lane].indices.last else { return false }
        let isReadBehindRead: Bool = job.route.lane == .open && job.route.shares && jobs[lane][last].route.shares
        return room[lane] == 0 || isReadBehindRead && job.headStart == .zero
    }

    func isVacant(_ lane: PostgresLane) -> Bool { room[lane.rawValue] == lane.width && jobs[lane.rawValue].isEmpty }

    mutating func append(_ job: PostgresJob) {
        let lane: Int = job.route.lane.rawValue
        jobs[lane].insert(job, at: jobs[lane].lastIndex { $0.rank <= job.rank }.map { $0 + 1 } ?? 0)
    }

    /// Keeps each lane in the order of rank. Retries that went to the front would starve the older retries.
    mutating func putBack(_ returned: [PostgresJob]) {
        for job in returned.reversed() {
            let lane: Int = job.route.lane.rawValue
            let index: Int = jobs[lane].firstIndex { $0.rank >= job.rank } ?? jobs[lane].endIndex
            jobs[lane].insert(job, at: index)
        }
    }

    /// Takes the first job of the lanes that have room. The job holds a slot in its lane until `leave`.
    mutating func enter(where mayStart: (PostgresJob) -> Bool = { _ in true }) -> PostgresJob? {
        let ready = jobs.indices.filter { room[$0] > 0 && !jobs[$0].isEmpty && mayStart(jobs[$0][0]) }
        guard let lane = ready.min(by: { jobs[$0][0].rank < jobs[$1][0].rank }) else { return nil }
        room[lane] -= 1
        return jobs[lane].removeFirst()
    }

    mutating func removeAll(in lane: PostgresLane) -> [PostgresJob] {
        defer { jobs[lane.rawValue] = [] }
        return Array(jobs[lane.rawValue])
    }

    mutating func leave(_ lane: PostgresLane) { room[lane.rawValue] += 1 }

    /// The next job of a lane, if it may join those that are running there.
    mutating func companion(in lane: PostgresLane) -> PostgresJob? {
        jobs[lane.rawValue].first?.route.shares == true ? jobs[lane.rawValue].removeFirst() : nil
    }

    /// Removes jobs from the head of each lane while `isDue` holds.
    mutating func remove(while isDue: (PostgresJob) -> Bool) -> [PostgresJob] {
        var removed: [PostgresJob] = []
        for lane in jobs.indices {
            while let job = jobs[lane].first, isDue(job) { removed.append(jobs[lane].removeFirst()) }
        }
        return removed
    }
}
