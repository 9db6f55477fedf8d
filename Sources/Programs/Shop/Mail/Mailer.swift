import ApusApp
import ApusChannels
import ApusCluster
import ApusMail
import ApusPrimitives
import Foundation
import ServiceLifecycle

struct Mailer: Component {
    static let name: String = "mail"
    static let storage: ComponentStorage = .stateless
    static let subscriptions: [any AnyEvent] = [OrderEvent.event]
    static let callPolicy: ResiliencePolicy.Configuration = .calls
    private static let untilDone = RetryPolicy(maxAttempts: .max, multiplier: 1)

    static func build(_ app: ComponentContext) throws {
        let (users, orders) = (app.peer(Users.self), OrderLookup(orders: app.peer(Orders.self)))
        let settings: ShopSettings = try app.dependency(ShopSettings.dependency)
        let (server, sender, instance) = (settings.mail.server, settings.mail.sender, app.instance.id)
        let spools: MailSpools? = try app.dataDirectory.map {
            try MailSpools(in: $0, for: instance, usesSMTP: server != nil)
        }
        let direct = DirectMail(
            transport: try app.dependency(DirectMail.transport), store: app.store, clock: app.clock, time: app.time,
            logger: app.logger)
        let service = MailService(
            spools: spools, direct: spools == nil ? direct : nil, sender: sender, shopName: settings.mail.shopName,
            publicURL: try app.cluster.publicURL, clock: app.clock, findOrders: { await orders.contents(of: $0) },
            users: users)
        let erasures = MailErasures(store: app.store, instance: instance)
        if let spools {
            if let retention = settings.retention { app.run([expiry(of: spools.files, after: retention, in: app)]) }
            if let server {
                let relay = try MailRelay(
                    spools, instance: instance, server: server, sender: sender, logger: app.logger)
                app.run([relay, expiry(of: relay.receipts, after: MailRelay.receiptLifetime, in: app)])
                measureDelay(in: app) { try await relay.delays.longest(at: .now) }
            }
            serve(service, from: spools, erasures: erasures, in: app)
        } else {
            if server != nil { measureDelay(in: app) { Double(direct.delaySeconds) } }
            // Each mail then has its own outcome, and all share one connection.
            app.onMessages(OrderEvent.event, maxBatchSize: 1) { try await service.send($0) }
        }
        app.serve(MailRPC.send) { request in
            try await service.send(request)
            return NoContent()
        }
        app.serve(MailRPC.forget) { account in
            // Without spools, no instance keeps files.
            if spools != nil { try await erasures.add(account) }
            return NoContent()
        }
        app.serveBehindGateway()
    }

    /// Handles events and erasures once the spools are repaired, and the instance can no longer miss an erasure.
    private static func serve(
        _ service: MailService, from spools: MailSpools, erasures: MailErasures, in app: ComponentContext
    ) {
        let logger: Logger = app.logger
        let prepared: Signal<Void> = Signal()
        let erasing: any Service = app.repeating("erasing the mails of deleted accounts", every: .seconds(1)) {
            try await erasures.apply(to: service)
        }.starting {
            try await untilDone.run { error in
                logger.warning(
                    "cannot prepare the mail directory; retrying", metadata: ["error": "\(ErrorText.describe(error))"])
                return .retry
            } body: { _ in
                for spool in spools.all {
                    let count: Int = try await spool.repair()
                    if count > 0 { logger.notice("repaired incomplete mails", metadata: ["count": "\(count)"]) }
                }
                try await erasures.register()
            }
            prepared.send()
        }
        app.run([erasing])
        app.onMessages(OrderEvent.event, maxBatchSize: FileSpool.maxWriters) { messages in
            try await prepared.value
            return try await service.send(messages)
        }
    }

    private static func measureDelay(in app: ComponentContext, _ delay: @escaping @Sendable () async throws -> Double) {
        let report: @Sendable () async throws -> Void = { MailRelay.reportDelay(seconds: try await delay()) }
        app.run([app.repeating("measuring the delay of mails", every: .seconds(15), report)])
    }

    /// Scans the directory ten times per lifetime, so that the cost for each file is constant.
    private static func expiry(of spool: FileSpool, after lifetime: Duration, in app: ComponentContext) -> any Service {
        app.repeating("removing expired mails", every: max(lifetime / 10, .seconds(1))) {
            try await spool.removeFiles(before: Date(timeIntervalSinceNow: -(lifetime / .seconds(1))))
        }
    }
}
