import Foundation
import GRDB
import GRDBSQLite

/// Watches a statement for numbers that SQLite would change silently, where PostgreSQL is exact or fails.
///
/// SQLite turns an integer that overflows into a double, stores that in an integer column, and rounds decimals to 15 digits.
/// It also stores text and bytes in a column of numbers.
final class SQLiteNumberAudit {
    private enum Doubt {
        case noInteger, rounded, noNumber
    }

    /// The first doubtful value that the statement has written to a column, whose type is looked up afterwards.
    private struct Write {
        let table: String
        let column: Int
        let value: SQLValue
        let doubt: Doubt
        /// Whether `column` does not count virtual columns, as in older versions of SQLite.
        let skipsVirtualColumns: Bool
    }

    /// SQLite's pre-update hook, which not every build has, and which its header therefore hides.
    private struct Hook {
        typealias Callback =
            @convention(c) (
                UnsafeMutableRawPointer?, OpaquePointer?, Int32, UnsafePointer<CChar>, UnsafePointer<CChar>, Int64,
                Int64
            ) -> Void
        typealias Reader = @convention(c) (OpaquePointer?, Int32, UnsafeMutablePointer<OpaquePointer?>) -> Int32

        static let shared: Hook? = {
            func function<Function>(_ name: String) -> Function? {
                dlsym(dlopen(nil, RTLD_NOW), "sqlite3_preupdate_" + name).map { unsafeBitCast($0, to: Function.self) }
            }
            guard let old: Reader = function("old"), let new: Reader = function("new"),
                let install: Installer = function("hook"), let count: Counter = function("count")
            else { return nil }
            return Hook(install: install, count: count, old: old, new: new)
        }()

        typealias Installer = @convention(c) (OpaquePointer?, Callback?, UnsafeMutableRawPointer?) -> OpaquePointer?
        typealias Counter = @convention(c) (OpaquePointer?) -> Int32

        let install: Installer
        let count: Counter
        let old: Reader
        let new: Reader
    }

    /// The maximum number of results whose origin is kept. Beyond it, every computed number counts as rounded.
    static let maxOrigins: Int = 100_000

    /// SQLite calls functions on the thread of their statement, and gives them nothing else of it.
    private static let key: pthread_key_t = {
        var key = pthread_key_t()
        precondition(pthread_key_create(&key, nil) == 0, "no thread-local storage is left")
        return key
    }()

    /// The audit of the statement that this thread is running.
    static var current: SQLiteNumberAudit? {
        pthread_getspecific(key).map { Unmanaged<SQLiteNumberAudit>.fromOpaque($0).takeUnretainedValue() }
    }

    private var origins: [Double: SQLNumberOrigin] = [:]
    private var hasLostRoundings: Bool = false
    private var writes: [Write] = []
    private let schema: SQLiteSchemaCache

    init(schema: SQLiteSchemaCache = SQLiteSchemaCache()) { self.schema = schema }

    static func install(in database: Database) {
        let callback: Hook.Callback = { _, connection, operation, schema, table, _, _ in
            guard operation != SQLITE_DELETE, strncmp(table, "apus_", 5) != 0, strcmp(schema, "main") == 0 else {
                return
            }
            SQLiteNumberAudit.current?.inspectRow(of: table, isUpdate: operation == SQLITE_UPDATE, on: connection)
        }
        _ = Hook.shared?.install(database.sqliteConnection, callback, nil)
    }

    func around<T>(_ statement: () throws -> T) rethrows -> T {
        if !origins.isEmpty { origins = [:] }
        if !writes.isEmpty { writes = [] }
        hasLostRoundings = false
        pthread_setspecific(Self.key, Unmanaged.passUnretained(self).toOpaque())
        defer { pthread_setspecific(Self.key, nil) }
        return try statement()
    }

    func note(_ result: Double, as origin: SQLNumberOrigin) {
        guard !isRounded(result) else { return }
        if origins.count < Self.maxOrigins {
            origins[result] = origin
        } else if case .rounded = origin {
            hasLostRoundings = true
        }
    }

    /// Notes a bound text if it is a decimal that SQLite would round when it converts it.
    func note(bound text: String) {
        guard text.utf8.count > SQLNumberOrigin.maxDigits,
            text.utf8.allSatisfy({ (UInt8(ascii: "-")...UInt8(ascii: "9")).contains($0) }), Int64(text) == nil,
            SQLNumberOrigin.significantDigits(in: text) > SQLNumberOrigin.maxDigits, let number = Double(text)
        else { return }
        // SQLite's parser can miss the nearest double by one step.
        for result in [number.nextDown, number, number.nextUp] { note(result, as: .rounded) }
    }

    func isRounded(_ number: Double) -> Bool {
        if !origins.isEmpty, case .rounded? = origins[number] { true } else { false }
    }

    /// Returns the origin of a computed value, or nil if nothing special is known.
    func origin(of number: Double) -> SQLNumberOrigin? {
        hasLostRoundings ? .rounded : origins.isEmpty ? nil : origins[number]
    }

    /// - Parameter isCopied: returns whether a value was read from a database, which may hold it since an earlier version.
    /// - Throws: `invalidValue` if the statement has written a value that its column cannot give back.
    func checkWrites(columns: (String) throws -> [SQLiteSchemaCache.Column], isCopied: (SQLValue) -> Bool) throws {
        for write in writes {
            let all: [SQLiteSchemaCache.Column] = try columns(write.table)
            let counted: [SQLiteSchemaCache.Column] = write.skipsVirtualColumns ? all.filter { !$0.isVirtual } : all
            guard let column = counted.dropFirst(write.column).first else { continue }
            if column.isInteger, write.doubt == .noInteger, !isCopied(write.value) {
                throw SQLError(.invalidValue, "the value for \(write.table).\(column.name) is no integer of 64 bits")
            }
            if column.isNumber, write.doubt == .noNumber, !isCopied(write.value) {
                throw SQLError(.invalidValue, "the value for \(write.table).\(column.name) is no number")
            }
            if column.isDecimal, write.doubt == .rounded {
                throw SQLError(.invalidValue, "the value for \(write.table).\(column.name) has more than 15 digits")
            }
        }
    }

    private func inspectRow(of table: UnsafePointer<CChar>, isUpdate: Bool, on connection: OpaquePointer?) {
        guard let hook = Hook.shared else { return }
        let count: Int32 = hook.count(connection)
        var value: OpaquePointer?
        var hasReadSchema: Bool = false
        var known: [SQLiteSchemaCache.Column]?
        func record(_ doubt: Doubt, at column: Int32, _ written: @autoclosure () -> SQLValue) {
            let name = String(cString: table)
            guard !writes.contains(where: { $0.column == column && $0.doubt == doubt && $0.table == name }) else {
                return
            }
            let new: SQLValue = written()
            var other: OpaquePointer?
            // A row that is damaged already may be updated, but a sum that was rounded to the old value is lost.
            if isUpdate, doubt != .rounded, hook.old(connection, column, &other) == SQLITE_OK,
                Self.copy(of: other) == new
            {
                return
            }
            let skipsVirtualColumns: Bool = hook.new(connection, count - 1, &other) != SQLITE_OK
            writes.append(
                Write(
                    table: name, column: Int(column), value: new, doubt: doubt, skipsVirtualColumns: skipsVirtualColumns
                ))
        }
        for column in 0..<count where hook.new(connection, column, &value) == SQLITE_OK {
            let type: Int32 = sqlite3_value_type(value)
            if type == SQLITE_TEXT || type == SQLITE_BLOB {
                if !hasReadSchema { known = storedColumns(of: table, count: count) }
                hasReadSchema = true
                // Nearly all text is for a column of text, and must not cost its statement a check of the schema.
                if let known, !known[Int(column)].isNumber { continue }
                // SQLite has already converted text such as '42'.
                record(.noNumber, at: column, Self.copy(of: value))
            }
            guard type == SQLITE_FLOAT || type == SQLITE_INTEGER && !origins.isEmpty else { continue }
            let number: Double = sqlite3_value_double(value)
            // SQLite converts a whole double for an integer column, except at the bounds.
            let isInteger: Bool = type == SQLITE_INTEGER || number == number.rounded() && abs(number) < 0x1p63
            if !isInteger { record(.noInteger, at: column, .real(number)) }
            if isRounded(number) { record(.rounded, at: column, .real(number)) }
        }
    }

    /// Returns the cached columns of a table, or nil unless they certainly have the hook's positions.
    private func storedColumns(of table: UnsafePointer<CChar>, count: Int32) -> [SQLiteSchemaCache.Column]? {
        guard let columns = schema.lastKnownColumns(of: String(cString: table)), columns.count == Int(count),
            !columns.contains(where: \.isVirtual)
        else { return nil }
        return columns
    }

    private static func copy(of value: OpaquePointer?) -> SQLValue {
        func bytes() -> UnsafeRawBufferPointer {
            let start: UnsafeRawPointer? = sqlite3_value_blob(value)
            return UnsafeRawBufferPointer(start: start, count: Int(sqlite3_value_bytes(value)))
        }
        return switch sqlite3_value_type(value) {
        case SQLITE_INTEGER: .integer(sqlite3_value_int64(value))
        case SQLITE_FLOAT: .real(sqlite3_value_double(value))
        case SQLITE_TEXT: .text(String(decoding: bytes(), as: UTF8.self))
        case SQLITE_BLOB: .blob(Array(bytes()))
        default: .null
        }
    }
}
