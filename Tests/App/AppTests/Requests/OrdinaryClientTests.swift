import ApusTesting
import Foundation
import TestSupport
import Testing

@testable import ApusApp

struct OrdinaryClientTests {
    @Test(arguments: [false, true])
    func `the public port accepts what ordinary clients send`(isPartitioned: Bool) async throws {
        try await runGallery(isPartitioned: isPartitioned) { port in
            let id = UUID().uuidString
            let accepted = [
                ("PUT /photos/7", #"{"id":"7","limit":1}"#, #"{"id":"7","limit":1}"#),
                ("PUT /photos/7", #"{"id":7}"#, #"{"id":"7"}"#),
                ("PUT /photos/7", #"{"id":null}"#, #"{"id":"7"}"#),
                ("PUT /photos/\(id.lowercased())", #"{"id":"\#(id)"}"#, #"{"id":"\#(id.lowercased())"}"#),
                ("GET /photos/7?id=7&utm_source=1&utm_source=2&_&price=1.10", "", #"{"id":"7","price":1.1}"#),
                ("GET /photos/7?limit=&owner=&size=&taken=&price=&crops=&title=", "", #"{"id":"7","title":""}"#),
                (
                    "PATCH /photos/7", #"{"new":1,"crops":[{"size":"xl","x":1}]}"#,
                    #"{"crops":[{"size":"xl"}],"id":"7"}"#
                ),
            ]
            for (line, body, expected) in accepted { #expect(try await port.send(line, body).bodyText == expected) }
            #expect(try await port.batch("Photos.Sync", [#"{"id":"7","new":1}"#]) == [200])

            let rejected = [
                ("PUT /photos/7", #"{"id":"8"}"#, #""id" differs from its value in the path."#),
                ("GET /photos/7?id=8", "", #""id" differs from its value in the path."#),
                ("PUT /photos/7", #"{"new":1}"#, #"Unknown member "new"."#),
                ("GET /photos/7?size=m&utm_source=1", "", #""size" must be one of: small, xl."#),
                ("PUT /photos/7", #"{"crops":[{"size":"m"}]}"#, #""crops[0].size" must be one of: small, xl."#),
                ("POST /copies", #"{"id":"7","size":"m"}"#, #""size" must be one of: small, xl."#),
            ]
            for (line, body, detail) in rejected {
                let problem = try JSONCoding.decode(Problem.self, from: await port.send(line, body).body)
                #expect(problem.status == 422 && problem.detail == detail, "\(problem)")
            }

            let call = #"{"jsonrpc":"2.0","id":1,"method":"Sizes.Resize","params":["m"]}"#
            #expect(try await port.send("POST /rpc", call).bodyText.contains("must be one of: small, xl."))

            #expect(try await port.send("POST /albums").status == 200)
            for line in ["POST /albums", "POST /Photos/AddAlbum"] {
                let response = try await port.send(line)
                #expect(response.status == 409 && !response.bodyText.contains("albums"), "\(response)")
            }

            for fraction in ["000", "001", "123", "999"] {
                let photo = #"{"id":"7","taken":"2026-01-02T03:04:05.\#(fraction)Z"}"#
                for line in ["PUT /photos/7", "POST /copies"] {
                    #expect(try await port.send(line, photo).bodyText == photo)
                }
            }
            #expect(try await port.send("GET /epoch").bodyText == #"["1970-01-01T00:00:00.250Z"]"#)
        }
    }

    @Test func `a response has a fraction only if its date has one`() throws {
        let dates = [0, 0.25, 0.000_001, -14_831_769_600].map(Date.init(timeIntervalSince1970:))
        let expected = [
            "1970-01-01T00:00:00Z", "1970-01-01T00:00:00.250Z", "1970-01-01T00:00:00.000001Z", "1500-01-01T00:00:00Z",
        ]
        #expect(try JSONCoding.decode([String].self, from: ResponseJSON.encode(dates)) == expected)
    }

    @Test func `milliseconds in responses change no fingerprint`() throws {
        let dates = [Date(timeIntervalSince1970: 0.25)]
        let fingerprint = try ResponseJSON.$hasMillisecondDates.withValue(true) {
            try Fingerprint.of([dates[0] + 0.75])
        }
        #expect(fingerprint == Fingerprint.of(json: #"["1970-01-01T00:00:01Z"]"#))
    }
}
