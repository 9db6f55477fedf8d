import ApusApp
import ApusCache
import ApusCluster

/// Finds what the mails to buyers need, and makes one attempt to send them. All attempts have the same Message-ID.
struct MailService: Sendable {
    private static let maxCachedBuyers: Int = 20_000
    /// Other instances do not learn of a deleted account, so this ends well before its second erasure.
    private static let cacheLifetime: Duration = .seconds(10)

    private let client: MailClient
    private let users: Peer
    private let orders: OrderLookup
    private let publicURL: PublicURL
    private let shopName: String
    private let buyers: LocalCache<String, ShopMail.Recipient>

    init(_ app: ComponentContext) throws {
        client = app.mail
        users = app.peer(Users.self)
        orders = OrderLookup(orders: app.peer(Orders.self), cachingFor: Self.cacheLifetime, on: app.time)
        publicURL = try app.cluster.publicURL
        shopName = try app.dependency(MailSettings.dependency).shopName
        buyers = LocalCache(maxWeight: Self.maxCachedBuyers, time: app.time)
    }

    /// Sends the mails of a batch of messages, and returns the errors by index.
    func handle(_ messages: [Message]) async throws -> [Int: any Error] {
        var failures: [Int: any Error] = [:]
        var events: [(index: Int, event: OrderEvent)] = []
        for (index, message) in messages.enumerated() {
            do { events.append((index, try OrderEvent.event.decode(message))) } catch { failures[index] = error }
        }
        let errors: [String: any Error]
        do { errors = try await send(events.map(\.event)) } catch { throw Self.postponingOutage(error) }
        for (index, event) in events { failures[index] = errors[event.id].map(Self.postponingOutage) }
        return failures
    }

    /// Sends the mails of events, except to deleted users, and returns the errors by the IDs of their events.
    func send(_ events: [OrderEvent]) async throws -> [String: any Error] {
        let (recipients, unknown) = try await findBuyers(events.map(\.userID))
        let contents: OrderLookup.Results = await orders.contents(for: events.filter { recipients[$0.userID] != nil })
        let origin: String = try await publicURL.text
        var failures: [String: any Error] = [:]
        var mails: [(mail: Mail, id: String)] = []
        for event in events {
            do {
                if unknown.contains(event.userID) { throw PoisonMessage("there is no user \(event.userID)") }
                guard let recipient = recipients[event.userID] else { continue }
                let text = ShopMail(event, contents: try contents[event.orderKey]?.get(), origin: origin)
                mails.append((text.mail(to: recipient, signedBy: shopName), event.id))
            } catch {
                failures[event.id] = error
            }
        }
        for (id, error) in try await client.send(each: mails) where !Self.isRejection(error) { failures[id] = error }
        return failures
    }

    func send(_ request: MailRPC.Request) async throws {
        let recipient = ShopMail.Recipient(id: request.userID, name: request.name, email: request.email)
        let mail: Mail = ShopMail(subject: request.subject, text: request.text).mail(to: recipient, signedBy: shopName)
        do { try await client.send(mail, id: request.id) } catch  where Self.isRejection(error) {}
    }

    /// Removes the addresses of a deleted user from the memory of this instance.
    func forget(_ userID: String) {
        buyers.remove(userID)
        orders.forgetAll()
    }

    /// Anybody can sign up with an address that does not exist. That is logged, and needs no operator.
    static func isRejection(_ error: any Error) -> Bool { (error as? Problem)?.slug == "mail-rejected" }

    /// Returns the users that exist, and the IDs of those that never have. The others are deleted.
    private func findBuyers(_ ids: [String]) async throws -> ([String: ShopMail.Recipient], unknown: Set<String>) {
        var found: [String: ShopMail.Recipient] = [:]
        var unknown: Set<String> = []
        for id in ids { found[id] = buyers[id] }
        let uncached: [String] = Set(ids.filter { found[$0] == nil }).sorted()
        for start in stride(from: 0, to: uncached.count, by: UserRPC.maxIDs) {
            let batch: [String] = Array(uncached[start...].prefix(UserRPC.maxIDs))
            let accounts: [UserAPI.UserResponse] = try await RequestPriority.$current.withValue(.background) {
                try await users.call(UserRPC.findAll, batch)
            }
            for account in accounts {
                let buyer = ShopMail.Recipient(id: account.id, name: account.name, email: account.email)
                buyers.set(buyer, for: buyer.id, ttl: Self.cacheLifetime)
                found[buyer.id] = buyer
            }
            let missing: [String] = batch.filter { found[$0] == nil }
            guard !missing.isEmpty else { continue }
            unknown.formUnion(Set(missing).subtracting(try await users.call(UserRPC.deleted, missing)))
        }
        return (found, unknown)
    }

    /// Lets an event wait for a component that is unavailable, however long that takes.
    private static func postponingOutage(_ error: any Error) -> any Error {
        (error as? Problem)?.status == 503 ? HandlerOutage("\(error)") : error
    }
}
