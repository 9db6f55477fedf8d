import ApusChannels
import ApusMessaging
import ApusPostgres
import ApusRabbitMQ
import ApusResilience
import ApusSQL
import Foundation

/// The processes that `KillTests` kills: `broker PORT FOLDER`, `publisher BROKER DATABASE`, `consumer BROKER DATABASE`.
@main
struct MessageWorker {
    static func main() async throws {
        let (role, address, location) = (CommandLine.arguments[1], CommandLine.arguments[2], CommandLine.arguments[3])
        if role == "broker", let port = Int(address) {
            var limits = EmbeddedBrokerLimits()
            limits.segmentBytes = 100_000
            return try await BrokerServer(EmbeddedBroker(directory: location, limits: limits), port: port).run()
        }
        let broker: any MessageBroker = try Int(address).map { RemoteBroker(port: $0) } ?? RabbitMQBroker(url: address)
        let database: any SQLDatabase =
            try await location.hasPrefix("/")
            ? SQLiteDatabase(path: location) : PostgresDatabase(PostgresAddress(location))
        if role == "consumer" { return try await consume(from: broker, into: database) }
        async let _ = OutboxRelay(from: database, to: broker, interval: .milliseconds(10)).run()
        for try await _ in Ticker(every: .milliseconds(10)) { _ = try? await database.transaction(produce) }
    }

    /// Counts up to the goal; every fifth transaction fails after it has added its messages.
    private static func produce(_ connection: any SQLConnection) throws -> Bool {
        let row = try connection.query("SELECT made, goal FROM progress")[0]
        let (made, goal): (Int, Int) = try (row.decode(at: 0), row.decode(at: 1))
        let end = min(goal, made + 25)
        guard made < end else { return false }
        for number in made..<end {
            try Outbox.add(Message("\(number)", key: "\(number % 100)"), to: "effects", in: connection)
        }
        if Int.random(in: 0..<5) == 0 { throw CancellationError() }
        try connection.execute("UPDATE progress SET made = \(end)")
        return true
    }

    private static func consume(from broker: any MessageBroker, into database: any SQLDatabase) async throws {
        let group = ConsumerGroup(
            "books", topic: "effects", retry: RetryPolicy(maxAttempts: 1000, maxDelay: .seconds(1)))
        let inbox = Inbox(of: group, in: database)
        try await Subscriber(group, on: broker) { delivery in
            let number = Int(delivery.message.text) ?? -1
            try await inbox.once(delivery.message) {
                try $0.execute(
                    "INSERT INTO effects VALUES (\(number), (SELECT COUNT(*) FROM effects WHERE number = \(number - 100)))"
                )
            }
        }.run()
    }
}
