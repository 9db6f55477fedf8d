import ApusApp
import ApusChannels
import ApusCluster
import ApusMail
import ApusPrimitives
import Foundation
import ServiceLifecycle

/// The mails about orders and accounts.
struct Mailer: Component {
    static let name: String = "mail"
    static let storage: ComponentStorage = .stateless
    static let subscriptions: [any AnyEvent] = [OrderEvent.event]
    static let callPolicy: ResiliencePolicy.Configuration? = .calls

    static func build(_ app: ComponentContext) throws {
        let (users, orders) = (app.peer(Users.self), OrderLookup(orders: app.peer(Orders.self)))
        let settings: ShopSettings = try app.dependency(ShopSettings.dependency)
        let (server, sender) = (settings.mail.server, settings.mail.sender)
        let (instance, logger) = (app.instance.id, app.logger)
        let directory: URL = app.dataDirectory ?? FileManager.default.temporaryDirectory.appending(path: "shop-mail")
        let spools = try MailSpools(in: directory, for: instance, usesSMTP: server != nil)
        let service = MailService(
            spools: spools, sender: sender, shopName: settings.mail.shopName, publicURL: try app.cluster.publicURL,
            clock: app.clock, findOrders: { await orders.contents(of: $0) }
        ) { ids in
            try await RequestPriority.$current.withValue(.background) { try await find(ids, among: users) }
        } findDeleted: { ids in
            try await users.call(UserRPC.deleted, ids)
        }
        let erasures = MailErasures(store: app.store, instance: instance)
        let isPrepared: Signal<Void> = Signal()
        let prepared: Locked<Bool> = Locked(false)
        app.run([
            app.repeating("erasing the mails of deleted accounts", every: .seconds(1)) {
                if !prepared.withLock({ $0 }) {
                    for spool in spools.all {
                        let count: Int = try await spool.repair()
                        if count > 0 { logger.notice("repaired incomplete mails", metadata: ["count": "\(count)"]) }
                    }
                    try await erasures.register()
                    prepared.withLock { $0 = true }
                    isPrepared.send()
                }
                try await erasures.apply(to: service)
            }
        ])
        if let retention = settings.retention { app.run([expiry(of: spools.files, after: retention, in: app)]) }
        if let server {
            let relay = try MailRelay(spools, instance: instance, server: server, sender: sender, logger: logger)
            app.run([
                relay, expiry(of: relay.receipts, after: MailRelay.receiptLifetime, in: app),
                app.repeating("measuring the delay of mails", every: .seconds(15), relay.reportDelay),
            ])
        }

        app.onMessages(OrderEvent.event, maxBatchSize: FileSpool.maxWriters) { messages in
            try await isPrepared.value
            return try await service.send(messages)
        }
        MailRPC.serve(service, erasures, in: app)
        app.serveBehindGateway()
    }

    /// Scans the directory ten times per lifetime, so that the cost for each file is constant.
    private static func expiry(of spool: FileSpool, after lifetime: Duration, in app: ComponentContext) -> any Service {
        app.repeating("removing expired mails", every: max(lifetime / 10, .seconds(1))) {
            try await spool.removeFiles(before: Date(timeIntervalSinceNow: -(lifetime / .seconds(1))))
        }
    }

    private static func find(_ ids: [String], among users: Peer) async throws -> [UserAPI.UserResponse] {
        do {
            if ids.count > 1 { return try await users.call(UserRPC.findAll, ids) }
        } catch let problem as Problem where problem.status == 501 {
            // During a rolling upgrade, an instance of an earlier release lacks that method.
        }
        var found: [UserAPI.UserResponse] = []
        for id in ids {
            if let user = try await users.call(UserRPC.find, id).user { found.append(user) }
        }
        return found
    }
}
