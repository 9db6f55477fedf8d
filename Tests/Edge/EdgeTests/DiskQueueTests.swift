import ApusDevice
import ApusPrimitives
import ApusStorage
import DiskSimulation
import Foundation
import TestSupport
import Testing

/// A disk with a size limit for the files of one directory.
struct SmallDisk {
    let room = Locked(Int.max)
    let folder: String

    var used: Int {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
        return names.reduce(0) { $0 + ((try? DiskFile("\(folder)/\($1)", .read).size()) ?? 0) }
    }

    var disk: Disk {
        var disk = Disk.posix
        disk.sync = { _ in 0 }
        disk.write = { file, bytes, offset in
            let free = min(max(room.withLock { $0 } - used, 0), 1 << 30)
            let count = min(bytes.count, Int(lseek(file, 0, SEEK_END)) + free - offset)
            return count > 0
                ? Disk.posix.write(file, UnsafeRawBufferPointer(rebasing: bytes[..<count]), offset) : -Int(ENOSPC)
        }
        return disk
    }
}

struct DiskQueueTests {
    private let folder: TemporaryDirectory
    private let small: SmallDisk

    init() throws {
        folder = try TemporaryDirectory()
        small = SmallDisk(folder: folder.path)
    }

    private func item(_ number: Int, bytes: Int = 998) -> [UInt8] {
        Array("\(number) ".padding(toLength: bytes, withPad: "x", startingAt: 0).utf8)
    }

    private func numbers(_ queue: DiskQueue) -> [Int] {
        queue.oldest(maxBytes: .max).items.map { Int(String(decoding: $0.prefix { $0 != 32 }, as: UTF8.self)) ?? -1 }
    }

    private func open(_ overflow: QueueOverflow = .refuse, maxBytes: Int = 10_000) throws -> DiskQueue {
        try DiskQueue(in: folder.path, maxBytes: maxBytes, overflow: overflow, disk: small.disk)
    }

    @Test(arguments: Search.seeds(25, of: 1...3_000))
    func `a power loss with torn writes loses nothing that was acknowledged`(seed: UInt64) throws {
        var (random, after) = (SeededRandom(seed: seed), try TemporaryDirectory())
        let power = try SimulatedDisk(
            folder: folder.path, seed: seed, operations: .random(in: 1...150, using: &random), writesShort: true)
        var (acknowledged, removed) = (0, 0)
        if let queue = try? DiskQueue(in: folder.path, maxBytes: 1 << 20, overflow: .refuse, disk: power.disk) {
            while (try? queue.append([item(acknowledged, bytes: .random(in: 10...8_000, using: &random))])) != nil {
                acknowledged += 1
                guard random.next() % 3 == 0 else { continue }
                removed = queue.oldest(maxBytes: 20_000).end
                queue.remove(before: removed)
            }
        }
        try power.recover(to: after.path)
        let found = numbers(try DiskQueue(in: after.path, maxBytes: 1 << 20, overflow: .refuse, disk: small.disk))
        #expect(Set(found).isSuperset(of: removed..<acknowledged))
        #expect(zip(found, found.dropFirst()).allSatisfy { $0 + 1 == $1 } && found.last ?? 0 <= acknowledged)
    }

    @Test func `a full queue rejects reports, or drops the oldest and counts them`() throws {
        let queue = try open()
        try queue.append((0..<10).map { item($0) })
        #expect(#expect(throws: EdgeError.self) { try queue.append([item(10)]) }?.code == .queueFull)
        let dropping = try open(.dropOldest)
        try dropping.append([item(10), item(11)])
        #expect(dropping.dropped == 2)
        #expect(try numbers(open()) == Array(2...11))
    }

    @Test func `the files stay bounded`() throws {
        let queue = try open(.dropOldest)
        for number in 0..<300 {
            try queue.append([item(number)])
            #expect(small.used < 100_000)
        }
        #expect(try numbers(open()) == Array(290..<300))
    }

    @Test func `a full disk rejects reports, loses nothing, and has room again after they are uploaded`() throws {
        small.room.withLock { $0 = 20_000 }
        var (queue, taken) = (try open(maxBytes: 1 << 20), 0)
        let error = #expect(throws: EdgeError.self) {
            while true {
                try queue.append([item(taken)])
                taken += 1
            }
        }
        #expect(error?.code == .diskFull && error?.message.contains("No space left") == true)
        queue = try open(maxBytes: 1 << 20)
        #expect(taken > 10 && numbers(queue) == Array(0..<taken))
        queue.remove(before: queue.oldest(maxBytes: .max).end)
        try queue.append([item(500)])
        #expect(try numbers(open()) == [500])
    }
}
