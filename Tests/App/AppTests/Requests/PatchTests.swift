import ApusTesting
import Foundation
import Testing

/// `Patch` and `@Nullable` on their way from a request through an event to a row, and back.
struct PatchTests {
    struct Site: App {
        static let components: [any Component.Type] = [People.self]
    }

    struct Changes: Codable, Equatable {
        var name: Patch<String> = .absent
        var bio: Patch<String?> = .absent
        var born: Patch<Date?> = .absent
        var tags: Patch<[String]?> = .absent
    }

    struct Person: Codable {
        let name: String
        @Nullable var bio: String?
        @Nullable var born: Date?
        @Nullable var tags: [String]?
    }

    struct Update: Codable { let key: String, changes: Changes }

    struct People: Component {
        static let migrations = [
            SQLMigration(
                "1 people",
                statements: [
                    "CREATE TABLE people (name TEXT NOT NULL, bio TEXT, born TIMESTAMPTZ, tags JSONB)",
                    "INSERT INTO people (name) VALUES ('Ada')",
                ])
        ]
        static let changed = Event<Changes>("people.changed")
        static let update = RPCMethod<Update, Person>("People.Update", rest: "PATCH /people/{key}")

        static func build(_ app: ComponentContext) {
            app.expose(update, to: .anyone) { update in
                try await app.once("update", key: update.key, for: update.changes) { sql in
                    try sql.publish(changed, update.changes)
                    return try sql.update("people", set: update.changes, where: "TRUE", returning: Person.self)[0]
                }
            }
        }
    }

    @Test func `an update changes only the members that it has, and null clears one`() async throws {
        try await Site.test { app in
            func send(_ key: String, _ changes: String) async throws -> TestResponse {
                try await app.request(.patch, "/people/\(key)", body: #"{"changes": \#(changes)}"#)
            }
            let filled = try await send("1", #"{"bio": "[1]", "born": "1815-12-10T00:00:00Z", "tags": ["a"]}"#)
            #expect(filled.text == #"{"bio":"[1]","born":"1815-12-10T00:00:00Z","name":"Ada","tags":["a"]}"#)
            let cleared = try await send("2", #"{"born": null, "tags": null}"#)
            #expect(cleared.text == #"{"bio":"[1]","born":null,"name":"Ada","tags":null}"#)
            #expect(try await send("2", #"{"born": null, "tags": null}"#).text == cleared.text)
            // The fingerprint of a key tells null from absent.
            #expect(try await send("2", #"{"born": null}"#).status == 422)

            let rejected = try await send("3", #"{"name": null}"#).decode(Problem.self)
            #expect(rejected.detail == #""changes.name" must be a string, not null."#)
            #expect(try await app.settled().events(People.changed).last == Changes(born: .set(nil), tags: .set(nil)))
            let read = try await app.database(of: People.self).query("SELECT bio, born FROM people", as: Changes.self)
            #expect(read == [Changes(bio: .set("[1]"), born: .set(nil))])
        }
    }
}
