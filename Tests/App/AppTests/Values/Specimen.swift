import ApusApp
import ApusPrimitives
import Foundation

/// A value with a member of every type that a row can have.
struct Specimen: Codable, Equatable {
    enum Level: String, Codable, CaseIterable {
        case low, high = "1e3", none = ""
    }

    struct Owner: RawRepresentable, Codable, Equatable {
        let rawValue: UUID
    }

    /// Its nested containers take the general JSON encoder, and a specimen without one takes the fast writer.
    enum Link: Codable, Equatable {
        case page(URL)
        case owner(id: UUID)
    }

    struct Details: Codable, Equatable {
        var dates: [Date]
        var ids: [UUID]
        var texts: [String: String]
        var reals: [Double]
        var counts: [UInt64?]
        var amounts: [Decimal]
        var chunks: [Data]?
        var link: Link?
    }

    static let scalarColumns = [
        "flag", "number", "tiny", "size", "wide", "narrow", "label", "note", "due", "uuid", "bytes", "amount", "level",
        "owner",
    ]
    static let table: SQLQuery = """
        CREATE TABLE specimens (id BIGINT NOT NULL PRIMARY KEY, flag BOOLEAN NOT NULL, number BIGINT NOT NULL,
            tiny BIGINT NOT NULL, size BIGINT NOT NULL, wide REAL NOT NULL, narrow REAL NOT NULL, label TEXT NOT NULL,
            note TEXT, due TIMESTAMPTZ NOT NULL, uuid UUID NOT NULL, bytes BLOB NOT NULL, amount NUMERIC NOT NULL,
            level TEXT NOT NULL, owner UUID, details JSONB NOT NULL)
        """

    let id: Int
    var flag: Bool
    var number: Int64
    var tiny: Int8
    var size: UInt64
    var wide: Double
    var narrow: Float
    var label: String
    var note: String?
    var due: Date
    var uuid: UUID
    var bytes: Data
    var amount: Decimal
    var level: Level
    var owner: Owner?
    var details: Details

    var insertion: SQLQuery {
        """
        INSERT INTO specimens VALUES (\(id), \(flag), \(number), \(tiny), \(size), \(wide), \(Double(narrow)),
            \(label), \(note), \(due), \(uuid), \(bytes), \(amount), \(level), \(owner), \(json: details))
        """
    }

    /// Finds the row only if its columns have the form in which values are bound.
    var lookup: SQLQuery {
        """
        SELECT 1 FROM specimens WHERE id = \(id) AND flag = \(flag) AND wide = \(wide) AND label = \(label)
            AND due = \(due) AND uuid = \(uuid) AND bytes = \(bytes) AND amount = \(amount) AND level = \(level)
        """
    }

    /// Returns the JSON of a client that shares no encoder with the platform.
    func request() throws -> String {
        let encoder = JSONEncoder()
        encoder.nonConformingFloatEncodingStrategy = .convertToString(
            positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
        encoder.dateEncodingStrategy = .custom { date, encoder in
            let time = date == .distantPast ? -62_135_596_800 : date.timeIntervalSince1970
            let day = CivilDate(daysSince1970: Int64(floor(time / 86_400)))
            let second = Int64(floor(time)) - day.daysSince1970 * 86_400
            try String(
                format: "%04lld-%02lld-%02lldT%02lld:%02lld:%02lld.%06.0fZ", day.year, day.month, day.day,
                second / 3_600, second / 60 % 60, second % 60, (time - floor(time)) * 1e6
            ).encode(to: encoder)
        }
        return String(decoding: try encoder.encode(self), as: UTF8.self)
    }

    /// Describes the members that differ. Unlike `==`, it compares strings by their bytes.
    func differences(from other: Specimen?) -> [String] {
        guard let other else { return ["it is missing"] }
        func members(_ value: Specimen) -> [String] {
            let dates = ([value.due] + value.details.dates).map(\.timeIntervalSinceReferenceDate)
            let texts = [value.label, value.note ?? ""] + value.details.texts.sorted(by: <).flatMap { [$0, $1] }
            return ["dates \(dates)", "texts \(texts.map { Array($0.utf8) })"]
        }
        let found = zip(members(self), members(other)).filter(!=).map { "\($0) became \($1)" }
        return found.isEmpty && self != other ? ["\(self) became \(other)"] : found
    }
}
