import ApusSQL

/// Encodes and decodes a saga's steps for the database. The compact format starts with a base timestamp. Each step then
/// adds `;name,flags,attempts,compensationAttempts,startedAt,endedAt,mustEndSince`. The last three fields are offsets
/// from the base timestamp, or empty for nil.
///
/// If any step does not fit this format, for example because it has an error, all steps are stored as a JSON array.
extension [SagaStepRecord] {
    init(stored text: String) throws {
        guard text.utf8.first != UInt8(ascii: "[") else {
            self = try SagaState.decode([UInt8](text.utf8))
            return
        }
        let parts = text.utf8.split(separator: CompactSteps.stepSeparator, omittingEmptySubsequences: false)
        guard parts.count > 1, let base = try CompactSteps.number(parts[0]) else { throw CompactSteps.malformed }
        self = try parts.dropFirst().map { try CompactSteps.step($0, base: base) }
    }

    func storedText() throws -> String { try compactText() ?? json() }

    /// Encodes the steps in the compact format. Returns nil if they need JSON, for example because one has an error.
    func compactText() -> String? {
        guard let first else { return nil }
        let base = first.startedAt ?? 0
        var text: [UInt8] = []
        text.reserveCapacity(CompactSteps.usualStepBytes * (count + 1))
        CompactSteps.append(base, to: &text)
        for step in self {
            guard CompactSteps.canHold(step) else { return nil }
            text.append(CompactSteps.stepSeparator)
            text.append(contentsOf: step.name.utf8)
            func field(_ number: Int64?) {
                text.append(CompactSteps.fieldSeparator)
                if let number { CompactSteps.append(number, to: &text) }
            }
            field(CompactSteps.flags(of: step))
            field(Int64(step.attempts))
            field(Int64(step.compensationAttempts))
            field(step.startedAt.map { $0 &- base })
            field(step.endedAt.map { $0 &- base })
            field(step.mustEndSince.map { $0 &- base })
        }
        return SagaStore.text(text)
    }
}

private enum CompactSteps {
    static let stepSeparator = UInt8(ascii: ";")
    static let fieldSeparator = UInt8(ascii: ",")
    static let usualStepBytes = 32
    static let malformed = SQLError(.typeMismatch, "the steps of a saga are in no known format")

    // A step's flags are stored as one number: the index of its phase, plus 8 times the index of its role, plus a bit
    // each for `hasCompensation`, `isUncertain` and `isParallel`.
    private static let phases: [SagaStepPhase] = [
        .pending, .running, .succeeded, .failed, .compensating, .compensated, .skipped,
    ]
    private static let roles: [SagaStepRole?] = [nil, .try, .confirm, .signal, .timer]
    private static let hasCompensation: Int64 = 64
    private static let isUncertain: Int64 = 128
    private static let isParallel: Int64 = 256
    private static let fieldCount = 7

    static func canHold(_ step: SagaStepRecord) -> Bool {
        step.error == nil && step.retryAt == nil && step.overdueAt == nil && step.intervention == nil
            && step.failures == nil && step.failedAttempts == nil
            && !step.name.utf8.contains { $0 == stepSeparator || $0 == fieldSeparator || $0 == 0 }
    }

    static func flags(of step: SagaStepRecord) -> Int64 {
        var flags = Int64((phases.firstIndex(of: step.phase) ?? 0) + 8 * (roles.firstIndex(of: step.role) ?? 0))
        if step.hasCompensation { flags += hasCompensation }
        if step.isUncertain { flags += isUncertain }
        if step.isParallel == true { flags += isParallel }
        return flags
    }

    static func step(_ text: Substring.UTF8View, base: Int64) throws -> SagaStepRecord {
        let fields = text.split(separator: fieldSeparator, omittingEmptySubsequences: false)
        let numbers = try fields.dropFirst().map(number)
        guard fields.count == fieldCount, let flags = numbers[0], (0..<2 * isParallel).contains(flags),
            flags % 8 < phases.count, flags / 8 % 8 < roles.count, let attempts = numbers[1],
            let compensationAttempts = numbers[2]
        else { throw malformed }
        var step = SagaStepRecord(
            name: String(decoding: fields[0], as: UTF8.self), hasCompensation: flags & hasCompensation != 0)
        step.phase = phases[Int(flags % 8)]
        step.role = roles[Int(flags / 8 % 8)]
        step.isUncertain = flags & isUncertain != 0
        step.isParallel = flags & isParallel != 0 ? true : nil
        step.attempts = Int(attempts)
        step.compensationAttempts = Int(compensationAttempts)
        step.startedAt = numbers[3].map { $0 &+ base }
        step.endedAt = numbers[4].map { $0 &+ base }
        step.mustEndSince = numbers[5].map { $0 &+ base }
        return step
    }

    static func number(_ text: Substring.UTF8View) throws -> Int64? {
        guard !text.isEmpty else { return nil }
        guard let number = Int64(String(decoding: text, as: UTF8.self)) else { throw malformed }
        return number
    }

    static func append(_ number: Int64, to text: inout [UInt8]) {
        if number < 0 { text.append(UInt8(ascii: "-")) }
        appendDigits(number.magnitude, to: &text)
    }

    private static func appendDigits(_ number: UInt64, to text: inout [UInt8]) {
        if number >= 10 { appendDigits(number / 10, to: &text) }
        text.append(UInt8(ascii: "0") + UInt8(number % 10))
    }
}
