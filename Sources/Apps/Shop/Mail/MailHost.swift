import ApusApp
import Foundation

/// Builds an instance of the mail service.
enum MailHost {
    static func build(_ platform: ShopPlatform) throws {
        let logger = platform.logger
        let broker = try platform.runtime.broker(of: platform.instance)
        let folder = try FileSpool(at: platform.settings.data.appending(path: "mail"), for: platform.instance.id)
        let service = MailService(folder: folder) { [client = platform.client] ids in
            try await RequestPriority.$current.withValue(.background) {
                try await users(ids, calling: client)
            }
        }
        let subscriber = Subscriber(
            OrderEvent.mail.group, on: broker, maxBatchSize: FileSpool.maxWriters, logger: logger
        ) {
            try await service.send($0.map(\.message))
        }
        let mails = OrderEvent.mail.service(on: broker, logger: logger) {
            let count = try await folder.repair()
            if count > 0 { logger.notice("repaired incomplete mails", metadata: ["count": "\(count)"]) }
        } consume: {
            try await subscriber.run()
        }
        platform.serve(services: [platform.after([.user], mails)]) { _ in }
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
