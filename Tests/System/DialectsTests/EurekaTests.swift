import ApusCoordination
import ApusPrimitives
import ApusRPC
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusDialects

@Suite struct EurekaTests {
    static let xml = """
        <?xml version="1.0" encoding="UTF-8"?>
        <!-- an instance -->
        <instance>
          <hostName>a</hostName> <app>WEB</app> <ipAddr>127.0.0.1</ipAddr> <lastDirtyTimestamp>50</lastDirtyTimestamp>
          <port enabled = 'false'>80</port> <securePort enabled="true" >8443</securePort> <leaseInfo/>
          <metadata><zone>b</zone><note>&lt;&#252;&#x1F600;<![CDATA[<&>]]></note></metadata>
        </instance>
        """

    @Test(.tags(.system)) func `py-eureka-client registers, finds, calls and follows deltas`() async throws {
        try await DialectBench.run { try await PythonPeer(packages: "registry").run("eureka_client.py", "\($0.port)") }
    }

    @Test func `an instance registers in XML and is read in both formats`() async throws {
        try await DialectBench.run(time: ManualTime()) { bench in
            #expect(try await bench.send("POST", "/eureka/v2/apps/web", body: Self.xml).status == 204)
            try await bench.put("/eureka/apps/WEB/a/metadata?weight=2&1%3Cx=%01")
            let instance = try #require(bench.catalog.registration(service: "web", id: "a")).instance
            #expect(instance.port == 8443 && instance.zone == "b" && instance.weight == 200)
            let json = try await bench.json("/eureka/instances/a")["instance"]
            #expect(json["securePort"] == ["$": 8443, "@enabled": "true"] && json["metadata"]["note"] == "<ü😀<&>")
            let xml = try EurekaXMLReader.read(try await bench.send("GET", "/eureka/apps/WEB/a").body)
            #expect(xml["instance"]["metadata"] == ["note": "<ü😀<&>", "zone": "b", "weight": "2", "_1_x": "\u{FFFD}"])

            #expect(try await bench.send("PUT", "/eureka/apps/WEB/a?lastDirtyTimestamp=50").status == 200)
            #expect(try await bench.send("PUT", "/eureka/apps/WEB/a?lastDirtyTimestamp=51").status == 404)
            #expect(try await bench.send("PUT", "/eureka/apps/WEB/a/status?value=TIRED").status == 400)
            #expect(try await bench.send("POST", "/eureka/apps/OTHER", body: Self.xml).status == 400)
            #expect(try await bench.send("GET", "/eureka/apps/OTHER").status == 404)
            #expect(try await bench.send("POST", "/eureka/peerreplication/batch").status == 501)
        }
    }

    @Test func `a silent instance is evicted, and leaves the delta three minutes later`() async throws {
        let time = ManualTime()
        try await DialectBench.run(time: time) { bench in
            try await bench.registerWithEureka("a", seconds: 5)
            try await time.pass { bench.catalog.services.isEmpty }
            #expect(time.now >= .zero + .seconds(5))
            #expect(try await bench.send("PUT", "/eureka/apps/WEB/a").status == 404)
            time.advance(by: CatalogTable.changeRetention)
            try await time.pass { try await bench.json("/eureka/apps/delta")["applications"]["application"] == [] }
        }
    }

    @Test func `malformed, truncated and deep XML is rejected, as are document types`() {
        let deep = String(repeating: "<a>", count: 17) + String(repeating: "</a>", count: 17)
        let truncated = (0..<Self.xml.count).map { String(Self.xml.prefix($0)) }
        for text in truncated + [
            deep, "<!DOCTYPE a><a/>", "<a>&b;</a>", "<a>&#xD800;</a>", "<a></b>", "<a/><b/>", "<a b=c/>",
        ] {
            #expect(throws: Problem.self, "\(text)") { try EurekaXMLReader.read(Array(text.utf8)) }
        }
    }
}
