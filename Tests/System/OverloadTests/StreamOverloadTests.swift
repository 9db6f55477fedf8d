import TestSupport
import TestTiers
import Testing

@Suite(.tags(.heavy)) struct StreamOverloadTests {
    @Test(.tags(.prove)) func `memory stays flat while many clients with tokens follow a stream`() async throws {
        let (count, rounds) = Search.isWhole ? (1_000, 300) : (500, 20)
        try await CrowdedProcess.run { process in
            let user = try await process.client("ada")
            var clients: [RawConnection] = []
            for _ in 0..<count { clients.append(try await user.follow("/streams/rooms/lobby")) }
            try await eventually { clients.allSatisfy { $0.ends(with: "retry: 1000") } }
            var before = 0
            // The log is polled five times a second, so two messages in each round make ten a second.
            for round in 0...rounds {
                try await process.send("first \(round)")
                try await process.send("second \(round)")
                try await eventually { clients[0].ends(with: "second \(round)") }
                guard round == 0 || round == rounds else { continue }
                try await eventually { clients.allSatisfy { $0.ends(with: "second \(round)") } }
                if round == 0 { before = try process.residentBytes }
            }
            let growth = try process.residentBytes - before
            #expect(growth < 32 << 20)
            for client in clients { await client.close() }
        }
    }

    @Test func `a client that resumes many times before large messages, and reads nothing, costs little`() async throws
    {
        let count = Search.isWhole ? 100 : 30
        try await CrowdedProcess.run { process in
            let resuming = ["Last-Event-ID: 0"]
            let first = try await process.anonymous.follow("/streams/public", headers: resuming)
            try await process.send("end", after: count, of: 500_000)
            try await eventually(within: .seconds(300)) { first.ends(with: #""end""#) }

            var stalled: [RawConnection] = []
            for headers in [resuming, resuming + ["Prefer: wait=0"]] {
                for _ in 0..<40 {
                    stalled.append(
                        try await process.anonymous.follow("/streams/public", headers: headers, reads: false))
                }
            }
            let healthy = try await process.anonymous.follow("/streams/public", headers: resuming)
            try await eventually { healthy.ends(with: #""end""#) }
            #expect(healthy.received.count > count * 500_000)
            let request = process.anonymous.text(of: "GET /streams/public", headers: resuming + ["Prefer: wait=0"])
            let page = try await RawConnection.exchange(request, port: process.port, within: .seconds(60))
            #expect(page.body.count / 500_000 == 3)
            for client in stalled + [first, healthy] { await client.close() }
        }
    }

    @Test func `stalled clients are dropped at the budget, and a healthy one gets every message`() async throws {
        // Fewer clients need more bytes to pass the cap, and a smaller budget to exceed it.
        let (count, messages, budget) = Search.isWhole ? (4_999, 3, 64 << 20) : (200, 15, 1 << 20)
        let variables = [
            "APUS_MAX_UNSENT_BYTES": "\(budget)", "APUS_READ_TIMEOUT_SECONDS": "600", "APUS_TRUSTED_PROXIES": "1",
        ]
        try await CrowdedProcess.run(variables: variables) { process in
            var stalled: [RawConnection] = []
            for number in 0..<count {
                // One address would get only half of the slots.
                let headers = ["Last-Event-ID: 0", "X-Forwarded-For: 10.0.\(number / 256).\(number % 256)"]
                stalled.append(try await process.anonymous.follow("/streams/public", headers: headers, reads: false))
            }
            let healthy = try await process.anonymous.follow("/streams/public")
            try await eventually { healthy.ends(with: "retry: 1000") }
            try await process.send("end", after: messages, of: 400_000)
            try await eventually { healthy.ends(with: #""end""#) }
            // A stalled client holds a part of one chunk of 16 KiB, so some of them fit into the budget.
            if !Search.isWhole { try await eventually { stalled.count(where: \.isClosed) > count / 10 } }
            try await process.send("again")
            try await eventually { healthy.ends(with: "again") }
            #expect(healthy.received.count > messages * 400_000)
            for client in stalled + [healthy] { await client.close() }
        }
    }
}

extension CrowdedProcess {
    /// Sends `count` messages of `bytes` each to the public stream, and then `name` to both streams.
    fileprivate func send(_ name: String, after count: Int = 0, of bytes: Int = 0) async throws {
        let body = #"{"name":"\#(name)","count":\#(count),"bytes":\#(bytes)}"#
        let response = try await anonymous.send("POST /streams/bursts", body: body)
        try #require(response.status < 300)
    }
}

extension CrowdedClient {
    fileprivate func follow(_ path: String, headers: [String] = [], reads: Bool = true) async throws -> RawConnection {
        let connection = try await RawConnection.connect(port: port, reads: reads)
        try await connection.send(text(of: "GET \(path)", headers: headers))
        return connection
    }
}

extension RawConnection {
    /// Whether the text is among the last bytes, where only framing, an ID and heartbeats may follow it.
    fileprivate func ends(with text: String) -> Bool {
        String(decoding: received.suffix(120), as: UTF8.self).contains(text)
    }
}
