/// Computes Raft majorities. In a joint configuration, a decision needs a majority of both the new and the outgoing
/// voters. An empty set of voters is defined to agree, so the same code works when there are no outgoing voters.
enum Quorum {
    enum Verdict: Hashable {
        case won
        case lost
        case pending
    }

    static func majority(of count: Int) -> Int { count / 2 + 1 }

    /// Returns the highest value that a majority have reached, such as 5 for [3, 5, 9]. Sorts `values` in place.
    static func agreed(_ values: UnsafeMutableBufferPointer<UInt64>) -> UInt64 {
        guard !values.isEmpty else { return .max }
        // Insertion sort, because there are seldom more than seven values.
        for position in 1..<max(1, values.count) {
            let value = values[position]
            var hole = position
            while hole > 0, values[hole - 1] > value {
                values[hole] = values[hole - 1]
                hole -= 1
            }
            values[hole] = value
        }
        return values[values.count - majority(of: values.count)]
    }

    /// Returns the largest `value` that a majority of the voters has reached, such as a match index. In a joint
    /// configuration, a majority of the outgoing voters must have reached it too (Raft paper, section 6).
    static func agreed(_ peers: [Progress], _ value: (Progress) -> UInt64) -> UInt64 {
        withUnsafeTemporaryAllocation(of: UInt64.self, capacity: max(1, peers.count)) { buffer in
            func half(_ belongs: (Progress) -> Bool) -> UInt64 {
                var count = 0
                for position in peers.indices where belongs(peers[position]) {
                    buffer.initializeElement(at: count, to: value(peers[position]))
                    count += 1
                }
                return agreed(UnsafeMutableBufferPointer(rebasing: buffer[..<count]))
            }
            return min(half { $0.isVoter }, half { $0.isOutgoingVoter })
        }
    }

    static func verdict(of voters: [NodeID], _ vote: (NodeID) -> Bool?) -> Verdict {
        guard !voters.isEmpty else { return .won }
        var granted = 0
        var denied = 0
        for voter in voters {
            switch vote(voter) {
            case true?: granted += 1
            case false?: denied += 1
            case nil: break
            }
        }
        if granted >= majority(of: voters.count) { return .won }
        return voters.count - denied < majority(of: voters.count) ? .lost : .pending
    }

    static func verdict(of configuration: Configuration, _ vote: (NodeID) -> Bool?) -> Verdict {
        let incoming = verdict(of: configuration.voters, vote)
        let outgoing = verdict(of: configuration.outgoingVoters, vote)
        if incoming == .lost || outgoing == .lost { return .lost }
        return incoming == .won && outgoing == .won ? .won : .pending
    }
}
