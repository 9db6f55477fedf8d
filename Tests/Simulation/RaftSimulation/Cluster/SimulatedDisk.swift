import ApusPrimitives
import ApusRaft

/// A disk with asynchronous writes. A crash loses all or part of those that have not completed.
struct SimulatedDisk {
    private(set) var image: DiskImage
    /// Writes that were acknowledged without a sync, as `Write.mustSync` allowed. They precede the pending ones.
    private var unsynced: [Write] = []
    private(set) var pending: [Write] = []
    /// The number of pending writes that the current disk operation covers.
    private(set) var underWay = 0
    /// Snapshot files by index, the one of `image` among them.
    var files: [LogIndex: Snapshot] = [:]

    init(image: DiskImage) {
        self.image = image
        if let snapshot = image.snapshot { files[snapshot.metadata.index] = snapshot }
    }

    mutating func submit(_ write: Write) {
        pending.append(write)
    }

    /// Starts one disk operation for all pending writes (group commit).
    mutating func start() -> Bool {
        guard underWay == 0, !pending.isEmpty else { return false }
        underWay = pending.count
        return true
    }

    /// Completes the disk operation, and returns the sequence to acknowledge.
    mutating func finish() throws(Broken) -> UInt64? {
        let done = pending.prefix(underWay)
        pending.removeFirst(underWay)
        underWay = 0
        unsynced += done
        if done.contains(where: \.mustSync) {
            for write in unsynced { try apply(write) }
            unsynced = []
        }
        return done.last?.sequence
    }

    /// Simulates a crash. A prefix of the unsynced writes survives, and perhaps the beginning of the next write.
    mutating func crash(_ random: inout SeededRandom, tears: Bool) throws(Broken) {
        let waiting = unsynced + pending
        unsynced = []
        pending = []
        underWay = 0
        let whole = random.below(waiting.count + 1)
        for write in waiting.prefix(whole) { try apply(write) }
        if tears, whole < waiting.count {
            let write = waiting[whole]
            try image.tear(write, keeping: random.below(write.entries.count + 1))
        }
        files = [:]
        if let snapshot = image.snapshot { files[snapshot.metadata.index] = snapshot }
    }

    mutating func keep(_ snapshot: Snapshot) {
        image.keep(snapshot)
        files[snapshot.metadata.index] = snapshot
    }

    private mutating func apply(_ write: Write) throws(Broken) {
        try image.apply(write)
        if let chunk = write.chunk, chunk.isLast, let snapshot = image.snapshot {
            files[chunk.snapshot.index] = snapshot
        }
    }
}
