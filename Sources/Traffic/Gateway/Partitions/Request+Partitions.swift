import ApusCoordination
import ApusHTTP
import ApusJSON
import NIOCore

extension Request {
    private static let noOwner: LocalReply = LocalReply(
        .unavailable("The partition of this request has no owner.", policy: "partition", retryAfter: .seconds(1)))

    /// Returns the connection pool of the request's partition, or nil if no instance owns the partition. In that case
    /// it schedules another lookup, or responds with 503 if the request cannot wait any longer.
    func pool(among partitions: PartitionPools, by forwarding: Forwarding) -> UpstreamPool? {
        if !headers(ServicePartitions.forwardedHeader).isEmpty {
            edit(HeadEdits(remove: [ServicePartitions.forwardedHeader]))
        }
        if let pool = partitions.pool(for: self, by: forwarding.partitionKey) {
            pool.tls = forwarding.pool?.tls
            return pool
        }
        guard let next = nextOwnerPoll(after: .now()) else {
            respond(Self.noOwner)
            return nil
        }
        loop.assumeIsolated().scheduleTask(deadline: next) {
            guard self.downstream != nil else { return }
            partitions.refresh(at: .now())
            self.resume(.pass)
        }
        return nil
    }

    /// Returns when to look again for the instance that owns the partition, or nil if the request would time out first.
    func nextOwnerPoll(after now: NIODeadline) -> NIODeadline? {
        var limit: TimeAmount = TimeAmount(min(ServicePartitions.maxWait, worker.settings.stallTimeout))
        if let timeout = forwarding?.timeout { limit = min(limit, timeout) }
        if let asked = head.timeoutMilliseconds { limit = min(limit, .milliseconds(Int64(asked))) }
        let next: NIODeadline = now + TimeAmount(ServicePartitions.pollInterval)
        return next < started + filterDelay + limit ? next : nil
    }
}

extension Exchange {
    /// Delays the next attempt, to give the request's partition time to get a new owner. Returns false if the request
    /// is not for a partition or cannot wait any longer.
    func waitsForOwner(at now: NIODeadline) -> Bool {
        guard pool !== forwarding.pool, let next = request.nextOwnerPoll(after: now) else { return false }
        forwarding.pool?.partitions?.refresh(at: now)
        attemptDue = next
        request.downstream?.dueChanged(due)
        return true
    }
}
