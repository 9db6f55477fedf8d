import NIOCore

struct DNSEncoder {
    private static let authoritativeFlag: UInt16 = 0x0400
    private static let truncatedFlag: UInt16 = 0x0200
    /// The opcode, "recursion desired" and "checking disabled".
    private static let copiedFlags: UInt16 = 0x7910
    /// From the size that every client accepts to the largest that avoids fragmentation.
    private static let datagramBytes = 512...1232
    private static let optionsRecordBytes = 11
    private static let pointerMark: UInt16 = 0xC000
    private static let pointerRange = 0x4000
    /// The maximum number of compression targets, which bounds the search.
    private static let maximumTargets = 128

    private(set) var message = ByteBuffer()
    private var targets: [(name: DNSName, offset: Int)] = []
    /// The question's name. It is added to `targets` lazily, because most responses contain no other name.
    private var asked: DNSName?

    /// Encodes as many records as fit. If required ones are omitted, a datagram gets the TC flag, for a retry over TCP.
    mutating func encode(_ response: DNSResponse, for query: DNSQuery, isDatagram: Bool) {
        let optionBytes = query.subnet?.optionBytes ?? 0
        let agreed = min(max(query.datagramBytes ?? 0, Self.datagramBytes.lowerBound), Self.datagramBytes.upperBound)
        let reserved = query.datagramBytes == nil ? 0 : Self.optionsRecordBytes + optionBytes
        let room = (isDatagram ? agreed : Int(UInt16.max)) - reserved
        message.clear()
        targets.removeAll(keepingCapacity: true)
        asked = query.name
        message.writeRepeatingByte(0, count: DNSQuery.headerBytes)
        message.writeImmutableBuffer(query.question)

        let answers = write(response.answers, room: room)
        var isWhole = answers == response.answers.count
        let authorities = isWhole ? write(response.authorities, room: room) : 0
        isWhole = isWhole && authorities == response.authorities.count
        var additionals = isWhole ? write(response.additionals, room: room, inWholeSets: true) : 0
        isWhole = isWhole && additionals >= response.glueCount
        if query.datagramBytes != nil {
            // RFC 6891, 6.1.2: the class is our datagram size, and the time to live begins with the code's upper bits.
            message.writeMultipleIntegers(
                UInt8(0), DNSRecord.Kind.options.rawValue, UInt16(Self.datagramBytes.upperBound),
                (response.code.rawValue >> 4) << 8, query.acceptsSignatures ? DNSQuery.secureFlag : 0,
                UInt16(optionBytes))
            query.subnet?.write(scopeBits: response.scopeBits, to: &message)
            additionals += 1
        }

        var flags = DNSResponse.responseFlag | query.flags & Self.copiedFlags | response.code.rawValue & 0xF
        if response.code == .success || response.code == .noSuchName || response.code == .nameTooLong,
            !response.isReferral || answers > 0
        {
            flags |= Self.authoritativeFlag
        }
        if isDatagram && (response.isTruncated || !isWhole) { flags |= Self.truncatedFlag }
        let end = message.writerIndex
        message.moveWriterIndex(to: 0)
        message.writeMultipleIntegers(
            query.id, flags, UInt16(query.question.readableBytes > 0 ? 1 : 0), UInt16(answers), UInt16(authorities),
            UInt16(additionals))
        message.moveWriterIndex(to: end)
    }

    /// Returns how many records fit. After a partial write no more names may follow, since they could point into the
    /// dropped bytes. `inWholeSets` avoids partial record sets, which would be cached as complete (RFC 2181, 9).
    private mutating func write(_ records: [DNSRecord], room: Int, inWholeSets: Bool = false) -> Int {
        var kept = (count: 0, end: message.writerIndex)
        for index in records.indices {
            let record = records[index]
            if !inWholeSets || index == 0 || record.kind != records[index - 1].kind
                || record.name != records[index - 1].name
            {
                kept = (index, message.writerIndex)
            }
            write(record)
            guard message.writerIndex > room else { continue }
            message.moveWriterIndex(to: kept.end)
            return kept.count
        }
        return records.count
    }

    private mutating func write(_ record: DNSRecord) {
        if let name = record.name { write(name) } else { point(to: DNSQuery.headerBytes) }
        message.writeMultipleIntegers(record.kind.rawValue, DNSQuery.internetClass, record.timeToLive, UInt16(0))
        let start = message.writerIndex
        var rest = record.data[...]
        // Only the types of RFC 1035 may have compressed names (RFC 3597, 4).
        switch record.kind {
        case .nameServer, .alias, .pointer:
            writeName(from: &rest)
        case .authority:
            writeName(from: &rest)
            writeName(from: &rest)
        case .mail:
            message.writeBytes(rest.prefix(2))
            rest = rest.dropFirst(2)
            writeName(from: &rest)
        default: break
        }
        message.writeBytes(rest)
        message.setInteger(UInt16(clamping: message.writerIndex - start), at: start - 2)
    }

    private mutating func writeName(from data: inout ArraySlice<UInt8>) {
        guard let name = DNSName(startOf: data) else { return }
        write(name)
        data = data[name.wire.endIndex...]
    }

    /// RFC 1035, 4.1.4.
    private mutating func write(_ name: DNSName) {
        if let asked = asked.take() {
            for suffix in asked.ancestry where suffix.wire.count > 1 {
                targets.append((suffix, DNSQuery.headerBytes + asked.wire.count - suffix.wire.count))
            }
        }
        var rest = name
        while let parent = rest.parent {
            if let known = targets.firstIndex(where: { $0.name == rest }) { return point(to: targets[known].offset) }
            if targets.count < Self.maximumTargets, message.writerIndex < Self.pointerRange {
                targets.append((rest, message.writerIndex))
            }
            message.writeBytes(rest.wire[..<parent.wire.startIndex])
            rest = parent
        }
        message.writeInteger(UInt8(0))
    }

    private mutating func point(to offset: Int) { message.writeInteger(Self.pointerMark | UInt16(offset)) }
}
