import ApusApp
import ApusCache
import ApusMail
import ApusRuntime
import Foundation

/// Writes the mails to buyers into a spool, or sends them. Repeating an event or a request has no second effect.
struct MailService: Sendable {
    private struct Recipient: Sendable {
        let name: String
        let mailbox: MailAddress
    }

    private static let maxCachedRecipients: Int = 20_000
    /// Long enough for both mails of an order, and short because merging replicated accounts can change an address.
    private static let recipientLifetime: Duration = .seconds(60)
    /// The priority of account mails in the oldest-first queue. Without it, a reset link could expire during a sale.
    private static let headStartSeconds: Double = 86_400

    /// Nil in a process that keeps no files, which has `direct` instead.
    let spools: MailSpools?
    var direct: DirectMail?
    let sender: MailAddress
    var shopName: String = ShopMail.defaultShopName
    var publicURL = PublicURL("http://localhost")
    var clock: WallClock = .system
    /// Returns the contents of orders. The mail of an order that is left out has only what its event says.
    var findOrders: @Sendable ([OrderRPC.OrderKey]) async -> OrderLookup.Results = { _ in [:] }
    let users: Peer
    private let cache: LocalCache<String, Recipient> = LocalCache(maxWeight: maxCachedRecipients)
    /// The contents of recently placed orders, for their second mail. The weight is the number of lines.
    private let placed: LocalCache<OrderRPC.OrderKey, OrderContents> = LocalCache(maxWeight: 20_000)
    /// Recently deleted users, for whom a lookup or a request may still be in flight.
    private let forgotten: LocalCache<String, Bool> = LocalCache(maxWeight: maxCachedRecipients)

    /// Returns when the mails of the events are durable. The events of deleted users are dropped.
    ///
    /// - Returns: the errors of the messages that got no mail, by index; `PoisonMessage` where no retry can help.
    func send(_ messages: [Message]) async throws -> [Int: any Error] {
        var failures: [Int: any Error] = [:]
        var mails: [(ShopMail, Recipient)] = []
        var uncached: [String: [(index: Int, mail: ShopMail)]] = [:]
        var events: [(index: Int, event: OrderEvent)] = []
        for (index, message) in messages.enumerated() {
            do { events.append((index, try OrderEvent(message))) } catch { failures[index] = error }
        }
        let orders: OrderLookup.Results = await contents(for: events.map(\.event))
        let origin: String = try await publicURL.text
        for (index, event) in events {
            do {
                let mail = ShopMail(event, contents: try orders[event.orderKey]?.get(), origin: origin)
                if let recipient = cache[mail.userID] {
                    mails.append((mail, recipient))
                } else {
                    uncached[mail.userID, default: []].append((index, mail))
                }
            } catch {
                failures[index] = error
            }
        }
        for (id, result) in await recipients(of: Array(uncached.keys)) {
            for (index, mail) in uncached[id] ?? [] {
                do { mails.append((mail, try result.get())) } catch { failures[index] = error }
            }
        }
        guard try await write(mails) else { throw HandlerOutage("the mail server has not responded yet") }
        // The mail service has no database of its own, and depends on those of the users and the orders instead.
        return failures.mapValues { ($0 as? Problem)?.status == 503 ? HandlerOutage("\($0)") : $0 }
    }

    /// Returns when the mail is durable or still in flight to a slow server, because a retry would revoke its link.
    func send(_ request: MailRPC.Request) async throws {
        let parts: [String] = request.id.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
        guard parts.count <= 3, parts.allSatisfy(Identifiers.isRecordID) else {
            throw FieldErrors.fail("id", "must be up to three identifiers, joined by dots")
        }
        guard let mailbox = MailAddress(request.email) else {
            throw FieldErrors.fail("email", "must be an e-mail address")
        }
        let mail = ShopMail(
            id: request.id, userID: request.userID, subject: request.subject, text: request.text,
            unixSeconds: clock.seconds)
        _ = try await write([(mail, Recipient(name: request.name, mailbox: mailbox))])
        if spools?.usesSMTP == true {
            try await spools?.target.postpone(mail.fileName, until: .now - Self.headStartSeconds)
        }
    }

    /// Erases the cached addresses and the mails of deleted accounts at this instance.
    func forget(_ accounts: [MailRPC.Account]) async throws {
        let ids: Set<String> = Set(accounts.map(\.userID))
        let digests: Set<String> = Set(accounts.compactMap(\.addressDigest))
        for id in ids {
            forgotten.set(true, for: id)
            cache.remove(id)
        }
        // The cached orders have shipping addresses, and the cache cannot list the orders of one user.
        placed.removeAll()
        for spool in spools?.all ?? [] {
            try await spool.eraseFiles { file in
                if let id = ShopMail.userID(in: file.text) { return ids.contains(id) }
                return ShopMail.hasRecipient(file.text, amongDigests: digests)
            }
        }
    }

    /// Asks the order service only for what neither the events nor the order's first mail have supplied.
    private func contents(for events: [OrderEvent]) async -> OrderLookup.Results {
        var known: OrderLookup.Results = [:]
        for event in events {
            if let lines = event.lines, event.hasAddress == false {
                known[event.orderKey] = .success(OrderContents(key: event.orderKey, lines: lines))
            } else if let contents = placed[event.orderKey] {
                known[event.orderKey] = .success(contents)
            }
        }
        let missing: [OrderRPC.OrderKey] = events.map(\.orderKey).filter { known[$0] == nil }
        if !missing.isEmpty { known.merge(await findOrders(missing)) { $1 } }
        for event in events where event.kind == .placed && mayCache(event.userID) {
            guard case .success(let contents) = known[event.orderKey], !contents.lines.isEmpty else { continue }
            placed.set(contents, for: event.orderKey, weight: contents.lines.count, ttl: Self.recipientLifetime)
        }
        return known
    }

    /// Returns false if a server has yet to respond.
    private func write(_ mails: [(mail: ShopMail, to: Recipient)]) async throws -> Bool {
        let wanted: [(mail: ShopMail, to: Recipient)] = mails.filter { forgotten[$0.mail.userID] == nil }
        let files: [SpoolFile] = wanted.map {
            $0.mail.file(from: sender, to: $0.to.mailbox, named: $0.to.name, signedBy: shopName)
        }
        for (entry, file) in zip(wanted, files) {
            if try await direct?.send(entry.mail, as: file.text, to: entry.to.mailbox) == false { return false }
        }
        try await spools?.target.add(files)
        // An erasure that began in the meantime may have missed these files.
        let late: [MailRPC.Account] = wanted.filter { forgotten[$0.mail.userID] != nil }.map {
            MailRPC.Account(userID: $0.mail.userID)
        }
        if !late.isEmpty { try await forget(late) }
        return true
    }

    private func recipients(of ids: [String]) async -> [(String, Result<Recipient, any Error>)] {
        var results: [(String, Result<Recipient, any Error>)] = []
        for start in stride(from: 0, to: ids.count, by: UserRPC.maxIDs) {
            do {
                let batch: [String] = Array(ids[start...].prefix(UserRPC.maxIDs))
                let found: [UserAPI.UserResponse] = try await RequestPriority.$current.withValue(.background) {
                    try await users.call(UserRPC.findAll, batch)
                }
                if found.count < batch.count {
                    let missing: Set<String> = Set(batch).subtracting(found.map(\.id))
                    for id in missing.subtracting(try await users.call(UserRPC.deleted, Array(missing))) {
                        results.append((id, .failure(PoisonMessage("there is no user \(id)"))))
                    }
                }
                results += found.map { user in (user.id, Result { try recipient(user) }) }
            } catch {
                return results + ids[start...].map { ($0, .failure(error)) }
            }
        }
        return results
    }

    private func recipient(_ user: UserAPI.UserResponse) throws -> Recipient {
        guard let mailbox = MailAddress(user.email) else {
            throw PoisonMessage("the user \(user.id) has no valid e-mail address")
        }
        let recipient = Recipient(name: user.name, mailbox: mailbox)
        if mayCache(user.id) { cache.set(recipient, for: user.id, ttl: Self.recipientLifetime) }
        return recipient
    }

    /// Without spools, instances are not notified of deleted accounts, so they must not cache addresses.
    private func mayCache(_ userID: String) -> Bool { spools != nil && forgotten[userID] == nil }
}
