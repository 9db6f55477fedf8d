/// The record of the parts of a data directory, which keeps missing data from being taken for a new installation.
///
/// A start calls `check`, which changes nothing, then opens or creates its parts, and then calls `record`. A part is
/// recorded after it is on disk and forgotten before it is removed, so a crash at any point leaves a directory that
/// starts. Data without a record gets one from the first `record`. Several processes may
/// share a directory, each with its own parts. All methods block.
///
/// To go on without a part, the operator creates the empty file `<part>.afresh`, which the next `record` of that part
/// consumes. `installation.afresh` does the same for the record itself.
package struct Installation: Sendable {
    package static let recordName = "installation"
    /// The name of the file with the ID, which shows that there was a record, and which one. It is rewritten if it is lost.
    package static let idName = "installation.id"
    /// The name of the file with the ID in a part that is a directory.
    package static let markerName = "part-of"

    package let folder: DiskFolder
    let advice: String
    let wayOut: WayOut

    /// The option that an error offers to an operator who cannot restore a part.
    package enum WayOut: String, Sendable {
        /// Continuing without that part.
        case withoutPart = "separable"
        /// Starting with a new directory, because the other parts are useless or unsafe without that part.
        case newDirectory = "inseparable"
    }

    /// - Parameters:
    ///   - advice: how to restore a part, as an imperative without a period: "restore it from a backup".
    ///   - wayOut: applies to the parts that this value records.
    package init(directory: String, advice: String, wayOut: WayOut = .withoutPart, disk: Disk = .posix) {
        self.folder = DiskFolder(path: directory, disk: disk)
        self.advice = advice
        self.wayOut = wayOut
    }

    /// Checks `parts`, and the recorded parts of every directory among them that has a record of its own.
    ///
    /// - Returns: the names of those of `parts` that the operator has given up; all of them after `installation.afresh`.
    /// - Throws: `InstallationError`, `DiskError`.
    @discardableResult
    package func check(_ parts: [Part]) throws -> Set<String> {
        try inspect(parts, includingRecorded: false, acceptsSignals: true)
    }

    /// Checks every recorded part that is not `inspected`, for a directory with one owner.
    ///
    /// - Returns: the names of the parts that the operator has given up.
    /// - Throws: `InstallationError`, `DiskError`.
    @discardableResult
    package func checkAll() throws -> Set<String> {
        try inspect([], includingRecorded: true, acceptsSignals: true)
    }

    /// Checks `parts` and every recorded part that is not `inspected`, for a backup: `.afresh` files excuse nothing.
    ///
    /// - Throws: `InstallationError`, `DiskError`.
    package func verify(_ parts: [Part] = []) throws {
        try inspect(parts, includingRecorded: true, acceptsSignals: false)
    }

    /// Returns the ID and the recorded parts, or nil if there is no intact record.
    package func read() throws(DiskError) -> InstallationRecord? {
        try folder.contents(of: Self.recordName).flatMap(InstallationRecord.init(decoding:))
    }

    /// Records `parts` as they are now, after `check` has accepted them, and creates the record if there is none.
    ///
    /// A part that does not exist is not added. Files become readable by their owner only. A generation is never lowered,
    /// unless the operator has given the part up. The directory must exist.
    ///
    /// - Returns: the installation's ID.
    @discardableResult
    package func record(_ parts: [Part]) throws(DiskError) -> String {
        try update(parts, endsStart: false)
    }

    /// Records new parts of a store. On a full disk they stay unrecorded until the next start, without an error.
    package func add(_ parts: [Part]) throws(DiskError) {
        do { try update(parts, endsStart: false) } catch { if !error.isFull { throw error } }
    }

    /// Ends a start that began with `checkAll`: like `add`, and also forgets all parts that the operator has given up.
    package func recordAll(_ parts: [Part]) throws(DiskError) {
        do { try update(parts, endsStart: true) } catch { if !error.isFull { throw error } }
    }

    /// Forgets parts, and then calls `change`, which may remove, rename or replace them. It works on a full disk.
    package func forget(_ names: [String], then change: () throws(DiskError) -> Void = {}) throws(DiskError) {
        guard !names.isEmpty else { return try change() }
        let lock = try lock(shared: false)
        defer { lock.unlock() }
        if var record = try read(), names.contains(where: { record.entries[$0] != nil }) {
            for name in names { record.entries[name] = nil }
            try write(record)
        }
        try change()
    }

    package func remove(_ names: [String]) throws(DiskError) {
        try forget(names) { () throws(DiskError) in
            for name in names { try folder.remove(name) }
        }
    }

    /// Creates or replaces a `constant` file atomically, and records it.
    package func replace(_ name: String, with bytes: [UInt8]) throws(DiskError) {
        try forget([name])
        let outcome = Result { () throws(DiskError) in try folder.replace(name, with: bytes) }
        // After a failure, this records the old file again.
        try add([.constant(name)])
        try outcome.get()
    }

    @discardableResult
    private func update(_ parts: [Part], endsStart: Bool) throws(DiskError) -> String {
        let lock = try lock(shared: false)
        defer { lock.unlock() }
        let ownID = try id(in: Self.idName)
        var stored = isGivenUp(Self.recordName, in: nil) ? nil : try read()
        var record = stored ?? InstallationRecord(id: ownID)
        let names = [Self.recordName] + parts.map(\.name) + (endsStart ? Array(record.entries.keys) : [])
        let givenUp = names.filter { isGivenUp($0, in: stored) }
        for name in givenUp { record.entries[name] = nil }
        for part in parts {
            guard var entry = try entry(of: part) else { continue }
            switch part.kind {
            case .directory:
                guard try id(in: Self.marker(of: part.name)) != record.id else { break }
                // A marker without its record would keep the next start from succeeding.
                if stored == nil { try write(record) }
                stored = stored ?? record
                try DiskFolder(path: folder.file(part.name)).replace(Self.markerName, with: Array(record.id.utf8))
                try folder.sync()
            case .constant, .file, .log: folder.makePrivate(part.name)
            case .inspected: entry.number = max(entry.number, record.entries[part.name]?.number ?? 0)
            }
            record.entries[part.name] = entry
        }
        if record != stored { try write(record) }
        for name in givenUp { try folder.remove(Self.signal(for: name)) }
        if !givenUp.isEmpty { try folder.sync() }
        if ownID != record.id { try folder.overwrite(Self.idName, with: Array(record.id.utf8)) }
        return record.id
    }

    private func write(_ record: InstallationRecord) throws(DiskError) {
        let bytes = record.encoded
        do {
            try folder.replace(Self.recordName, with: bytes)
        } catch {
            // A full disk regains space only after parts are forgotten, so this overwrites the record in place. Empty
            // lines are ignored, so the old record is still intact if the file cannot grow.
            guard error.isFull, let old = try folder.contents(of: Self.recordName) else { throw error }
            for content in [old, bytes] {
                let emptyLines = repeatElement(UInt8(ascii: "\n"), count: max(old.count, bytes.count) - content.count)
                try folder.overwrite(Self.recordName, with: content + emptyLines)
            }
        }
    }

    /// Locks the directory itself, so that a check creates no file.
    func lock(shared: Bool) throws(DiskError) -> DiskFile {
        let lock = try DiskFile(folder.path, .read)
        try lock.waitForLock(shared: shared)
        return lock
    }

    static func marker(of directory: String) -> String { "\(directory)/\(markerName)" }

    /// The file is always at the top of the data directory, since the part's own directory may be gone.
    package static func signal(for name: String) -> String { "\(String(name.map { $0 == "/" ? "-" : $0 })).afresh" }

    func isGivenUp(_ name: String, in record: InstallationRecord?) -> Bool {
        record?.entries[name]?.wayOut != .newDirectory && folder.has(Self.signal(for: name))
    }

    /// Returns the ID in a marker file, or nil if the file is missing or has none.
    func id(in name: String) throws(DiskError) -> String? {
        try folder.contents(of: name).map { String(decoding: $0, as: UTF8.self) }.flatMap {
            InstallationRecord.isID($0) ? $0 : nil
        }
    }
}
