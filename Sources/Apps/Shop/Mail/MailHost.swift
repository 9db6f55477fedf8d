import ApusApp
import ApusMail
import Foundation
import ServiceLifecycle

enum MailHost {
    static func build(_ platform: ShopPlatform) throws {
        let logger: Logger = platform.logger
        let instance: String = platform.instance.id
        let server: SMTPSettings? = try platform.settings.mail.server()
        let sender: MailAddress = try platform.settings.mail.sender()
        let broker: any MessageBroker = try platform.runtime.broker(of: platform.instance)
        let spools: MailSpools = try MailSpools(in: platform.settings.data, for: instance, usesSMTP: server != nil)
        let orders: OrderLookup = OrderLookup(client: platform.client)
        let service: MailService = try MailService(
            spools: spools, sender: sender, shopName: platform.settings.mail.shopName(), publicURL: platform.publicURL,
            clock: platform.clock, findOrders: { await orders.contents(of: $0) }
        ) {
            [client = platform.client] ids in
            try await RequestPriority.$current.withValue(.background) {
                try await users(ids, calling: client)
            }
        } findDeleted: { [client = platform.client] ids in
            try await client.call(UserRPC.deleted, ids, of: .user)
        }
        let erasures: MailErasures = MailErasures(store: platform.store, instance: instance)
        let eraser: any Service = platform.repeating("erasing the mails of deleted accounts", every: .seconds(1)) {
            try await erasures.apply(to: service)
        }
        let crashes = CrashLog(file: spools.directory.path(percentEncoded: false) + "-crashes")
        let subscriber: Subscriber = Subscriber(
            OrderEvent.mail.group, on: broker, maxBatchSize: FileSpool.maxWriters, logger: logger
        ) { deliveries in
            try await crashes.guarding(deliveries, of: OrderEvent.mail.group) {
                try await service.send(deliveries.map(\.message))
            }
        }
        let mails: any Service = OrderEvent.mail.service(on: broker, logger: logger) {
            for spool in spools.all {
                let count: Int = try await spool.repair()
                if count > 0 { logger.notice("repaired incomplete mails", metadata: ["count": "\(count)"]) }
            }
            try await cancelWhenGracefulShutdown { try await erasures.register() }
        } consume: { [runtime = platform.runtime, own = platform.instance] in
            try await runtime.run(subscriber, of: own)
        }
        var services: [any Service] = [platform.after([.user, .order], mails), eraser]
        if let retention = platform.settings.retention {
            services.append(expiry(of: spools.files, after: retention, logger: logger))
        }
        if let server {
            let relay: MailRelay = try MailRelay(
                spools, instance: instance, server: server, sender: sender, logger: logger)
            services += [relay, expiry(of: relay.receipts, after: MailRelay.receiptLifetime, logger: logger)]
            services.append(
                platform.repeating("measuring the delay of mails", every: .seconds(15)) {
                    try await relay.reportDelay()
                })
        }
        platform.serve(services: services, rpc: MailRPC.serving(service, erasures)) { _ in }
    }

    /// Scans the directory ten times per lifetime, so that the cost for each file is constant.
    private static func expiry(of spool: FileSpool, after lifetime: Duration, logger: Logger) -> any Service {
        PeriodicWork(name: "removing expired mails", pause: { max(lifetime / 10, .seconds(1)) }, logger: logger) {
            try await spool.removeFiles(before: Date(timeIntervalSinceNow: -(lifetime / .seconds(1))))
        }
    }

    private static func users(_ ids: [String], calling client: PeerClient) async throws -> [UserAPI.UserResponse] {
        do {
            if ids.count > 1 { return try await client.call(UserRPC.findAll, ids, of: .user) }
        } catch let problem as Problem where problem.status == 501 {
            // During a rolling upgrade, an instance of an earlier release lacks that method.
        }
        var users: [UserAPI.UserResponse] = []
        for id in ids {
            if let user = try await client.call(UserRPC.find, id, of: .user).user { users.append(user) }
        }
        return users
    }
}
