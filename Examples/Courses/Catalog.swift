import ApusApp
import Foundation

enum Level: String, Codable { case beginner, advanced }
struct Course: Codable { let id: UUID, title: String, level: Level, startsAt: Date, price: Decimal, seats: Int }

/// Publishes and lists courses. A course never changes, so a booking can keep a copy of its facts.
struct Catalog: Component {
    static let migrations: [SQLMigration] = [
        SQLMigration(
            "1 courses",
            statements: [
                """
                CREATE TABLE courses (
                    id UUID NOT NULL PRIMARY KEY, title TEXT NOT NULL, level TEXT NOT NULL, starts_at TIMESTAMPTZ NOT NULL,
                    price NUMERIC(7, 2) NOT NULL, seats BIGINT NOT NULL, handout BYTEA, caption TEXT, image BYTEA)
                """,
                "CREATE INDEX courses_by_start ON courses (starts_at, id)",
            ])
    ]
    static let all: SQLQuery = "SELECT id, title, level, starts_at, price, seats FROM courses"
    static let publish: RPCMethod<Course, NoContent> = .init("Catalog.Publish", .idempotent, rest: "PUT /courses/{id}")
    static let find: RPCMethod<ByID, Course> = .init("Catalog.Find", .safe, rest: "GET /courses/{id}")
    static let list: RPCMethod<Listing, SQLPage<Course>> = .init("Catalog.List", .safe, rest: "GET /courses")
    static let noCourse: Problem = .notFound("There is no such course.")

    static func build(_ app: ComponentContext) {
        app.expose(publish, to: .scope("admin")) { course in
            var errors = FieldErrors()
            errors.check((1...200).contains(course.title.count), "title", "must have 1 to 200 characters")
            errors.check(course.price > 0 && course.price < 100_000, "price", "must be above 0 and below 100,000")
            errors.check(course.price.exponent >= -2, "price", "must have at most two decimals")
            errors.check(course.seats > 0, "seats", "must be positive")
            try errors.throwIfAny()
            return try await app.once("publish", key: course.id.uuidString, for: course) { sql in
                try sql.execute(
                    """
                    INSERT INTO courses (id, title, level, starts_at, price, seats)
                    VALUES (\(course.id), \(course.title), \(course.level), \(course.startsAt), \(course.price), \(course.seats))
                    """)
                return NoContent()
            }
        }
        app.expose(find, to: .anyone) { wanted in
            let found: [Course] = try await app.database.query("\(all) WHERE id = \(wanted.id)", as: Course.self)
            guard let course = found.first else { throw noCourse }
            return course
        }
        app.expose(list, to: .anyone) { listing in
            try await app.database.page(
                "\(all) WHERE starts_at > \(app.clock.date)", orderedBy: [.ascending("starts_at"), .ascending("id")],
                after: listing.cursor, limit: listing.limit)
        }
        addFiles(to: app)
    }
}
