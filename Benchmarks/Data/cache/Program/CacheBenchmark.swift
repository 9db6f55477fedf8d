import ApusCache
import ApusPrimitives
import ApusRedis
import Foundation
import NIOCore
import NIOPosix

/// One measurement for Benchmarks/Data/cache/run.py, which prints `rate=…`.
///
///     cache-benchmark client PORT SET|GET|INCR CONNECTIONS TASKS PIPELINE COUNT
///     cache-benchmark hits plain|expiring|mixed|tiered THREADS COUNT
///     cache-benchmark trace FILE SIZE
@main
struct CacheBenchmark {
    static let keyCount = 1 << 14

    static func main() async throws {
        let words = Array(CommandLine.arguments.dropFirst())
        let numbers = words.compactMap { Int($0) }
        switch words.first {
        case "client":
            try await client(
                port: numbers[0], words[2], numbers[1], tasks: numbers[2], pipeline: numbers[3], count: numbers[4])
        case "hits" where words[1] == "tiered": try await tiered(tasks: numbers[0], count: numbers[1])
        case "hits": hits(words[1], threads: numbers[0], count: numbers[1])
        default: try trace(words[1], size: numbers[0])
        }
    }

    /// As redis-benchmark: one thread, one key, three bytes; each task waits for its batch before it sends the next.
    static func client(port: Int, _ name: String, _ connections: Int, tasks: Int, pipeline: Int, count: Int)
        async throws
    {
        var settings = RedisSettings()
        settings.connections = connections
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let redis = try RedisClient(url: "redis://127.0.0.1:\(port)", settings: settings, eventLoopGroup: loop)
        for _ in 0..<2 * connections { try await redis.send("PING") }
        let (key, value) = (name == "INCR" ? "counter:__rand_int__" : "key:__rand_int__", name == "SET" ? "xxx" : nil)
        let (executor, began) = (LoopExecutor(loop), ContinuousClock.now)
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<tasks {
                group.addTask(executorPreference: executor) {
                    // redis-benchmark, too, encodes its batch once.
                    let batch = Array(repeating: RedisCommand(name, key, value), count: pipeline)
                    for _ in 0..<count / tasks / pipeline {
                        if pipeline == 1 {
                            try await redis.send(name, key, value)
                        } else {
                            _ = try await redis.pipeline(batch)
                        }
                    }
                }
            }
        }
        report(count, since: began)
    }

    /// All keys fit. `mixed` makes every 100th access a write.
    static func hits(_ kind: String, threads: Int, count: Int) {
        let cache = LocalCache<Int, Int>(maxWeight: 2 * keyCount)
        for key in 0..<keyCount { cache.set(key, for: key, ttl: kind == "expiring" ? .seconds(3_600) : nil) }
        let (keys, isMixed, began) = (zipf(), kind == "mixed", ContinuousClock.now)
        DispatchQueue.concurrentPerform(iterations: threads) { thread in
            let (cache, keys) = (cache, keys)
            for index in thread * 7_919..<thread * 7_919 + count / threads {
                let key = keys[index & 0xFFFF]
                if isMixed, index % 100 == 0 { cache.set(key, for: key) } else { precondition(cache[key] == key) }
            }
        }
        report(count, since: began)
    }

    static func tiered(tasks: Int, count: Int) async throws {
        let cache = Cache("benchmark", settings: CacheSettings(ttl: .seconds(3_600), maxWeight: 2 * keyCount)) {
            Int($0)
        }
        let keys = zipf().map(String.init)
        for key in keys { _ = try await cache.value(for: key) }
        let began = ContinuousClock.now
        try await withThrowingDiscardingTaskGroup { group in
            for task in 0..<tasks {
                group.addTask {
                    for index in task * 7_919..<task * 7_919 + count / tasks {
                        _ = try await cache.value(for: keys[index & 0xFFFF])
                    }
                }
            }
        }
        report(count, since: began)
    }

    /// Prints the hits per million accesses. The file has records of 24 bytes, with the key in bytes 4 to 11.
    static func trace(_ path: String, size: Int) throws {
        let cache = LocalCache<UInt64, Bool>(maxWeight: size)
        try Data(contentsOf: URL(filePath: path)).withUnsafeBytes { records in
            for offset in stride(from: 4, to: records.count, by: 24) {
                let key = records.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                if cache[key] == nil { cache.set(true, for: key) }
            }
        }
        print("rate=\(cache.statistics.hits * 1_000_000 / (cache.statistics.hits + cache.statistics.misses))")
    }

    /// 65,536 keys whose frequency is about the inverse of their rank.
    static func zipf() -> [Int] {
        var random = SeededRandom(seed: 1)
        return (0...0xFFFF).map { _ in Int(pow(Double(keyCount), .random(in: 0..<1, using: &random))) - 1 }
    }

    static func report(_ count: Int, since began: ContinuousClock.Instant) {
        print("rate=\(Int(Double(count) / (ContinuousClock.now - began).seconds))")
    }
}

/// Runs tasks on an event loop, so that the client has one thread, like redis-benchmark.
final class LoopExecutor: TaskExecutor {
    private let loop: any EventLoop

    init(_ loop: any EventLoop) { self.loop = loop }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        loop.execute { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
