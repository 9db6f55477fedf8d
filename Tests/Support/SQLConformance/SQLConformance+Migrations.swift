import ApusSQL

extension SQLConformance {
    private static let first = SQLMigration("1 people", statements: ["CREATE TABLE m_people (id BIGINT PRIMARY KEY)"])
    private static let second = SQLMigration(
        "2 name",
        statements: ["ALTER TABLE m_people ADD COLUMN name TEXT", "INSERT INTO m_people (id, name) VALUES (1, 'x')"])
    private static let other = SQLMigration(
        "1 log", group: "log", statements: ["CREATE TABLE m_log (id BIGINT PRIMARY KEY)"])

    private static func rows(_ database: any SQLDatabase) async throws -> Int {
        try await database.read { try $0.queryValue("SELECT COUNT(*) FROM m_people") ?? -1 }
    }

    static let migrations: [Check] = [
        Check(name: "each migration is applied once, in order") { database in
            try await database.migrate([first])
            try await database.migrate([first, second])
            try await database.migrate([first, second])
            try expect(try await rows(database) == 1, "a migration ran twice, or not at all")
        },
        Check(name: "migrators that start at the same moment apply each once") { database in
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<20 { group.addTask { try await database.migrate([first, second, other]) } }
            }
            try expect(try await rows(database) == 1, "a migration ran twice, or not at all")
        },
        Check(name: "a migration that this program does not know is rejected") { database in
            try await database.migrate([first, second])
            try await expect(.unknownMigration) { try await database.migrate([first]) }
            try await database.migrate([first, second])
        },
        Check(name: "the author decides whether older programs may run, also afterwards") { database in
            let declared = SQLMigration(second.name, compatibility: .compatible) { _ in }
            try await database.migrate([first, second])
            try await database.migrate([first, declared])
            try await database.migrate([first])
            let view: SQLQuery = "CREATE VIEW m_view AS SELECT id FROM m_people"
            try await database.migrate([first, second, SQLMigration("3", compatibility: .breaking, statements: [view])])
            try await expect(.unknownMigration) { try await database.migrate([first, second]) }
        },
        Check(name: "an edited or renamed migration is rejected") { database in
            let rows: [SQLQuery] = ["INSERT INTO m_people (id) SELECT COUNT(*) FROM m_people"]
            try await database.migrate([first, SQLMigration("2", compatibility: .compatible, statements: rows)])
            try await expect(.migrationOrder) {
                try await database.migrate([first, SQLMigration("3", statements: rows)])
            }
            let edited = SQLMigration(first.name, statements: ["CREATE TABLE m_people (id TEXT PRIMARY KEY)"])
            try await expect(.editedMigration) { try await database.migrate([edited]) }
        },
        Check(name: "migrations without details are adopted, and earlier releases can still add theirs") { database in
            let added = SQLMigration("2", statements: ["ALTER TABLE m_people ADD COLUMN age BIGINT"])
            try await database.migrate([first, added])
            try await database.execute("ALTER TABLE apus_migrations DROP COLUMN details")
            try await expect(.unknownMigration) { try await database.migrate([first]) }
            try await database.migrate([first, added])
            try await database.migrate([first])
            try await database.execute(
                #"INSERT INTO apus_migrations ("group", position, name, applied_at_ms) VALUES ('main', 2, '3', 0)"#)
            try await expect(.unknownMigration) { try await database.migrate([first, added]) }
        },
        Check(name: "concurrent migrators build an index concurrently once") { database in
            let create: SQLQuery = "CREATE INDEX CONCURRENTLY m_names ON m_people (name)"
            let list = [
                first, second, SQLMigration("3", statements: [create]),
                SQLMigration("4", statements: ["DROP INDEX CONCURRENTLY m_names"]),
                SQLMigration("5", statements: ["CREATE INDEX m_names ON m_people (name)"]),
            ]
            try await database.migrate([first])
            let mixed = SQLMigration("2", statements: ["ALTER TABLE m_people ADD COLUMN name TEXT", create])
            try await expect(.misuse) { try await database.migrate([first, mixed]) }
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<3 { group.addTask { try await database.migrate(list) } }
            }
        },
        Check(name: "an inserted, swapped or duplicated migration is rejected") { database in
            let inserted = SQLMigration("0 new", statements: [])
            try await database.migrate([first, second])
            try await expect(.migrationOrder) { try await database.migrate([inserted, first, second]) }
            try await expect(.migrationOrder) { try await database.migrate([second, first]) }
            try await expect(.migrationOrder) { try await database.migrate([first, second, second]) }
        },
        Check(name: "groups do not know of each other") { database in
            try await database.migrate([first])
            try await database.migrate([other])
            try await database.migrate([first, second])
            try await database.migrate([other, first, second])
        },
        Check(name: "a failing migration leaves none of its call") { database in
            let failing = SQLMigration("2 broken", statements: ["ALTER TABLE m_nowhere ADD COLUMN x TEXT"])
            try await expect(.invalidStatement) { try await database.migrate([first, failing]) }
            try await expect(.invalidStatement) { _ = try await rows(database) }
            try await database.migrate([first, second])
            try expect(try await rows(database) == 1, "the second try did not migrate")
        },
    ]
}
