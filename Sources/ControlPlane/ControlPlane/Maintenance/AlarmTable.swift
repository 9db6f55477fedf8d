import ApusEtcdAPI
import ApusKV
import ApusPrimitives

/// The active alarms and the members that raised them. The table is replicated, so all members reject the same writes.
struct AlarmTable: Hashable, Sendable {
    struct Alarm: Hashable, Comparable, Sendable {
        var kind: AlarmKind
        var member: UInt64

        static func < (left: Self, right: Self) -> Bool {
            (left.kind.rawValue, left.member) < (right.kind.rawValue, right.member)
        }
    }

    /// The active alarms, sorted and without duplicates.
    private(set) var alarms: [Alarm] = []
    private(set) var hashCheck: HashCheck?

    init() {}

    func isRaised(_ kind: AlarmKind) -> Bool {
        alarms.contains { $0.kind == kind }
    }

    /// Rejects every command while the CORRUPT alarm is raised, and commands that add data while NOSPACE is raised.
    func check(_ command: Command) throws(EtcdError) {
        guard !alarms.isEmpty else { return }
        if isRaised(.corrupt) { throw .corrupt }
        if isRaised(.noSpace), Quota.cost(of: command) > 0 { throw .noSpace }
    }

    /// Returns the alarms that the command raised or cleared.
    mutating func apply(_ command: AlarmCommand) -> [Alarm] {
        switch command {
        case .activate(let alarm):
            raise(alarm)
            return [alarm]
        case .deactivate(let alarm):
            guard let index = alarms.firstIndex(of: alarm) else { return [] }
            alarms.remove(at: index)
            return [alarm]
        case .compareHashes(let revision):
            hashCheck = HashCheck(at: revision)
            return []
        case .reportHash(let report, let revision):
            guard hashCheck?.revision == revision, let outliers = hashCheck?.add(report) else { return [] }
            let raised = outliers.map { Alarm(kind: .corrupt, member: $0) }
            for alarm in raised { raise(alarm) }
            return raised
        }
    }

    private mutating func raise(_ alarm: Alarm) {
        guard !alarms.contains(alarm) else { return }
        alarms.append(alarm)
        alarms.sort()
    }

    func encode(to writer: inout ByteWriter) {
        writer.writeVariable(UInt64(alarms.count))
        for alarm in alarms { writer.write(alarm) }
        writer.write(hashCheck == nil ? 0 as UInt8 : 1)
        hashCheck?.encode(to: &writer)
    }

    init(from reader: inout ByteReader) throws {
        var alarms: Set<Alarm> = []
        for _ in 0..<(try reader.readCount()) { alarms.insert(try reader.readAlarm()) }
        self.alarms = alarms.sorted()
        if try reader.readBool() { hashCheck = try HashCheck(from: &reader) }
    }
}

/// The kind of an alarm. The raw values match etcd's `AlarmType`.
enum AlarmKind: UInt8, Sendable, CaseIterable {
    /// The data have reached the quota.
    case noSpace = 1
    /// Members do not have the same data.
    case corrupt = 2
}

enum AlarmCommand: Hashable, Sendable {
    case activate(AlarmTable.Alarm)
    case deactivate(AlarmTable.Alarm)
    /// Asks every member to report the hash of its data at this revision.
    case compareHashes(at: Revision)
    case reportHash(HashCheck.Report, at: Revision)

    func encode(to writer: inout ByteWriter) {
        switch self {
        case .activate(let alarm):
            writer.write(1 as UInt8)
            writer.write(alarm)
        case .deactivate(let alarm):
            writer.write(2 as UInt8)
            writer.write(alarm)
        case .compareHashes(let revision):
            writer.write(3 as UInt8)
            writer.writeVariable(revision.rawValue)
        case .reportHash(let report, let revision):
            writer.write(4 as UInt8)
            report.encode(to: &writer)
            writer.writeVariable(revision.rawValue)
        }
    }

    init(from reader: inout ByteReader) throws {
        switch try reader.read(UInt8.self) {
        case 1: self = .activate(try reader.readAlarm())
        case 2: self = .deactivate(try reader.readAlarm())
        case 3: self = .compareHashes(at: Revision(try reader.readVariable(Int64.self)))
        case 4:
            let report = try HashCheck.Report(from: &reader)
            self = .reportHash(report, at: Revision(try reader.readVariable(Int64.self)))
        default: throw ByteReader.Malformed(offset: reader.offset - 1, expected: "a command about alarms")
        }
    }
}

extension ByteWriter {
    fileprivate mutating func write(_ alarm: AlarmTable.Alarm) {
        write(alarm.kind.rawValue)
        writeVariable(alarm.member)
    }
}

extension ByteReader {
    fileprivate mutating func readAlarm() throws -> AlarmTable.Alarm {
        guard let kind = AlarmKind(rawValue: try read(UInt8.self)) else {
            throw Malformed(offset: offset - 1, expected: "a kind of alarm")
        }
        return AlarmTable.Alarm(kind: kind, member: try readVariable(UInt64.self))
    }
}
