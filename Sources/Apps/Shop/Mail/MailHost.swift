import ApusHosting
import ApusMessaging
import ApusRabbitMQ
import ApusResilience
import Logging
import ServiceLifecycle

/// Builds an instance of the mail service.
enum MailHost {
    /// After a refusal by the broker, such as of the password. Ending instead would take the orders of this process along.
    private static let retryPause = Duration.seconds(5)

    static func make(_ platform: ShopPlatform) throws -> ServiceHost {
        let (broker, keeper) = try broker(of: platform)
        let service = MailService(folder: try MailFolder(in: platform.settings.data, for: platform.instance.id)) { id in
            try await RequestPriority.$current.withValue(.background) {
                try await platform.client.call(UserRPC.find, id, of: .user).user
            }
        }
        let subscriber = Subscriber(
            OrderEvent.mailGroup, on: broker, maxBatchSize: MailFolder.maxWriters, logger: platform.logger
        ) { try await service.send($0.map(\.message)) }
        let work = Subscription(broker: broker, folder: service.folder, subscriber: subscriber, logger: platform.logger)
        let mails = AfterPeers(peers: [.user], directory: platform.directory, work: work)
        return platform.host(services: [keeper, mails]) { _ in }
    }

    private static func broker(of platform: ShopPlatform) throws -> (any MessageBroker, keeper: any Service) {
        if let log = platform.eventLog { return (log.broker, log) }
        guard let url = platform.settings.broker else { preconditionFailure("mail has neither a log nor RabbitMQ") }
        let rabbit = try RabbitMQBroker(url: url, logger: platform.logger)
        return (rabbit, rabbit)
    }

    private struct Subscription: Service {
        let broker: any MessageBroker
        let folder: MailFolder
        let subscriber: Subscriber
        let logger: Logger

        func run() async throws {
            var outage = Outage("subscribe to the events of orders", logger: logger)
            var isRepaired = false
            while !Task.isShuttingDownGracefully {
                do {
                    if !isRepaired {
                        let count = try await folder.repair()
                        if count > 0 { logger.notice("repaired incomplete mails", metadata: ["count": "\(count)"]) }
                        isRepaired = true
                    }
                    try await cancelWhenGracefulShutdown { try await OrderEvent.declare(on: broker) }
                    outage.end()
                    try await subscriber.run()
                } catch {
                    try Task.checkCancellation()
                    if Task.isShuttingDownGracefully { return }
                    outage.note(error)
                    try? await cancelWhenGracefulShutdown { try await Task.sleep(for: MailHost.retryPause) }
                }
            }
        }
    }
}
