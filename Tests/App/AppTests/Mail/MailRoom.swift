import ApusTesting

/// An application that sends whatever mail it is given.
struct MailRoom: App {
    static let components: [any Component.Type] = [Counter.self, Boxes.self]

    struct Counter: Component {
        static let sendsMail = true
        static let migrations = BackgroundTables.migrations
        static let send = RPCMethod<Mail, NoContent>("Counter.Send", .other)
        static let enqueue = RPCMethod<Mail, NoContent>("Counter.Enqueue", .other)

        static func build(_ app: ComponentContext) {
            app.expose(send, to: .anyone) { mail in
                try await app.mail.send(mail, id: mail.headers["X-ID"])
                return NoContent()
            }
            app.expose(enqueue, to: .anyone) { mail in
                try await app.database.transaction { sql in
                    try app.mail.enqueue(mail, in: sql)
                    if mail.subject == "undone" { throw Problem.conflict("Rolled back.") }
                    return NoContent()
                }
            }
        }
    }

    struct Boxes: Component {
        static let sendsMail = true
        static let migrations = BackgroundTables.migrations
        static let partitionKey: PartitionKey? = .user(tables: [:])
        static let remind = RPCMethod<Mail, NoContent>("Boxes.Remind", .idempotent)
        static let cancel = RPCMethod<NoContent, Bool>("Boxes.Cancel", .other)

        static func build(_ app: ComponentContext) {
            app.expose(remind, to: .users) { mail in
                try await app.database.transaction { sql in
                    try app.mail.enqueue(mail, key: "reminder", delay: .seconds(30), in: sql)
                    return NoContent()
                }
            }
            app.expose(cancel, to: .users) { _ in
                try await app.database.transaction { try app.mail.cancel(key: "reminder", in: $0) }
            }
        }
    }
}
