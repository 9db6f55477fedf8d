import ApusMessaging
import ApusRabbitMQ
import Foundation

/// `publish LOCATION PUBLISHERS SECONDS`, `fill DIRECTORY COUNT KEYS`, `drain DIRECTORY COUNT CREDIT`; a location is a
/// directory, a port or an AMQP URL. `server PORT DIRECTORY` serves a log.
@main
struct MessageBenchmark {
    static let body = [UInt8](repeating: 120, count: 256)
    static let group = ConsumerGroup("g", topic: "bench")

    static func main() async throws {
        let (words, start) = (CommandLine.arguments, ContinuousClock.now)
        let (location, numbers) = (words[2], words.dropFirst(3).compactMap { Int($0) })
        if words[1] == "server", let port = Int(location) {
            return try await BrokerServer(EmbeddedBroker(directory: words[3]), port: port).run()
        }
        let broker: any MessageBroker =
            if let port = Int(location) {
                RemoteBroker(port: port)
            } else {
                try location.hasPrefix("amqp") ? RabbitMQBroker(url: location) : EmbeddedBroker(directory: location)
            }
        try await broker.declare(Topic(group.topic, partitions: location.hasPrefix("amqp") ? 1 : 4))
        try await broker.declare(group)
        let ready = ContinuousClock.now
        let count =
            switch words[1] {
            case "publish": try await publish(on: broker, publishers: numbers[0], until: ready + .seconds(numbers[1]))
            case "fill": try await fill(broker, count: numbers[0], keys: numbers[1])
            default: try await drain(broker, count: numbers[0], credit: numbers[1])
            }
        let rate = Double(count) / ((.now - ready) / .seconds(1))
        var usage = rusage()
        getrusage(0, &usage)
        print("rate=\(Int(rate)) start_ms=\(Int((ready - start) / .milliseconds(1))) peak_kib=\(usage.ru_maxrss)")
    }

    static func publish(on broker: any MessageBroker, publishers: Int, until end: ContinuousClock.Instant) async throws
        -> Int
    {
        try await withThrowingTaskGroup(of: Int.self) { tasks in
            for _ in 0..<publishers {
                tasks.addTask {
                    var count = 0
                    while .now < end {
                        try await broker.publish(Message(body: body), to: group.topic)
                        count += 1
                    }
                    return count
                }
            }
            return try await tasks.reduce(0, +)
        }
    }

    @concurrent static func fill(_ broker: any MessageBroker, count: Int, keys: Int) async throws -> Int {
        for start in stride(from: 0, to: count, by: 100) {
            let batch = (start..<start + 100).map { Message(key: keys > 0 ? "\($0 % keys)" : nil, body: body) }
            try await broker.publish(batch, to: group.topic)
        }
        return count
    }

    @concurrent static func drain(_ broker: any MessageBroker, count: Int, credit: Int) async throws -> Int {
        try await broker.withConsumer(of: group, credit: credit) { consumer in
            var done = 0
            while done < count {
                let deliveries = try await consumer.receive()
                try await consumer.settle(deliveries, .ack)
                done += deliveries.count
            }
            return done
        }
    }
}
