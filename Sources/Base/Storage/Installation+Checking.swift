extension Installation {
    /// - Parameter whole: an enclosing directory that is unusable without this one.
    @discardableResult
    func inspect(
        _ parts: [Part], includingRecorded: Bool, acceptsSignals: Bool, within whole: String? = nil
    ) throws -> Set<String> {
        // The lock keeps a running owner from forgetting and removing a part between the two reads.
        let lock = folder.has(".") ? try lock(shared: true) : nil
        defer { lock?.unlock() }
        if acceptsSignals, isGivenUp(Self.recordName, in: nil) { return Set(parts.map(\.name)) }
        let record = try intactRecord()
        var all = parts
        if includingRecorded, let record {
            let named = Set(parts.map(\.name))
            for (name, entry) in record.entries.sorted(by: { $0.key < $1.key })
            where entry.kind != .inspected && !named.contains(name) {
                all.append(Part(name: name, kind: entry.kind, headBytes: Int(clamping: entry.number)))
            }
        }
        var givenUp: Set<String> = []
        for part in all {
            if acceptsSignals, isGivenUp(part.name, in: record) {
                givenUp.insert(part.name)
                continue
            }
            let isSeparable = (record?.entries[part.name]?.wayOut ?? wayOut) == .withoutPart
            let whole = isSeparable ? nil : whole ?? folder.path
            if let finding = try compare(part, with: record) { throw error(part, finding, whole: whole) }
            guard part.kind == .directory, folder.has(part.name) else { continue }
            try Installation(directory: folder.file(part.name), advice: advice)
                .inspect([], includingRecorded: true, acceptsSignals: acceptsSignals, within: whole)
        }
        return givenUp
    }

    /// Returns nil for a directory that never had a record.
    private func intactRecord() throws -> InstallationRecord? {
        let ownID = try id(in: Self.idName)
        guard let bytes = try folder.contents(of: Self.recordName) else {
            guard ownID == nil else { throw recordError("is missing") }
            return nil
        }
        if let format = InstallationRecord.format(of: bytes), format > InstallationRecord.format {
            throw InstallationError(
                part: Self.recordName,
                description: "\(folder.file(Self.recordName)) has format \(format), and this version of Apus reads "
                    + "format \(InstallationRecord.format): use a later version")
        }
        guard let record = InstallationRecord(decoding: bytes) else {
            throw recordError(bytes.isEmpty ? "is empty" : "is damaged")
        }
        guard ownID == nil || ownID == record.id else {
            throw recordError("and \(folder.file(Self.idName)) belong to different installations")
        }
        return record
    }

    /// Returns what is wrong with the part, or nil.
    private func compare(_ part: Part, with record: InstallationRecord?) throws -> String? {
        let owner = part.kind == .directory ? try id(in: Self.marker(of: part.name)) : part.mark?.installation
        if let owner, owner != record?.id {
            guard record != nil else {
                throw recordError("is missing, but \(location(of: part)) belongs to an installation")
            }
            return "belongs to another installation"
        }
        guard let recorded = record?.entries[part.name] else { return nil }
        guard let found = try entry(of: part) else {
            return part.location != nil ? "is missing or empty" : folder.has(part.name) ? "is empty" : "is missing"
        }
        let isSame = found.identity == recorded.identity
        switch part.kind {
        case .directory where owner == nil: return "was emptied or replaced (it has no valid file \(Self.markerName))"
        case .log where !isSame: return "is damaged at byte 0: it was overwritten, or belongs to another installation"
        case .constant where !isSame || found.number != recorded.number:
            return "is damaged, was replaced, or belongs to another installation"
        case .inspected where !isSame: return "was replaced, or belongs to another installation"
        case .inspected where found.number < recorded.number: return "was replaced by an older copy"
        default: return nil
        }
    }

    private func location(of part: Part) -> String { part.location ?? folder.file(part.name) }

    /// - Parameter whole: the directory that is unusable without the part.
    private func error(_ part: Part, _ finding: String, whole: String?) -> InstallationError {
        let exists = part.location == nil ? folder.has(part.name) : part.mark != nil
        let afresh =
            whole.map { "without any of this data, empty the directory \($0)" }
            ?? "without it, \(exists ? "remove it and " : "")create the empty file "
            + folder.file(Self.signal(for: part.name))
        return InstallationError(
            part: part.name, description: "\(location(of: part)) \(finding): \(advice); or, to start afresh \(afresh)")
    }

    private func recordError(_ finding: String) -> InstallationError {
        InstallationError(
            part: Self.recordName,
            description: "\(folder.file(Self.recordName)) \(finding): \(advice); or, to accept the data as it is, "
                + "create the empty file \(folder.file(Self.signal(for: Self.recordName)))")
    }
}
