import Foundation
import TestSupport
import TestTiers
import Testing

/// Runs real programs: `cart` in Python, two instances of `stock` in Go, and `meshed` in Swift without a sidecar.
@Suite(.tags(.root, .heavy)) struct NamespaceTests {
    private let python = 2, go = 3, swift = 4, transparent = 5
    private let nobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]

    @Test(.tags(.prove), .timeLimit(.minutes(10)))
    func `services in three languages talk through the mesh`() async throws {
        let lab = try await MeshLab(hosts: 5)
        try await lab.mesh("permissive")
        let binary = try ForeignProgram.go(
            "System/Peers/Sidecar/go", environment: ["GO111MODULE=off", "GOPATH=/usr/share/gocode", "GOFLAGS="])
        let cart = try lab.sidecar(
            "cart", on: python, proof: await lab.proof(of: "cart", on: python),
            ["--listen", "15006", "--", "python3", TestMesh.script, "cart", "127.0.0.1", "8080"])
        let stock = try lab.sidecar(
            "stock", on: go, proof: await lab.proof(of: "stock", on: go),
            ["--listen", "15006", "--run-as", "65534", "--", binary, "stock-a", "127.0.0.1:8080"])
        let meshed = try lab.start(
            on: swift,
            await lab.proof(of: "meshed", on: swift) + [
                "APUS_ENDPOINTS=\(MeshLab.plane)", "APUS_HOST=10.97.0.4", "APUS_PORT=8080",
                BuiltProgram.url("meshed").path,
            ])
        for program in [cart, stock, meshed] { try await program.wait(for: "serving") }

        try await captureCalls(lab)
        try await switchModes(lab)
        try await rejectWrongCaller(lab, stock)
        try await killUnderLoad(lab, binary)
        for program in [cart, stock, meshed] { #expect(try await program.end() == 0, "\(program.output)") }
    }

    private func expectedResponse(of name: String, _ callee: String, _ path: String, to caller: String) -> String {
        "200 \(name) \(path) By=\(TestMesh.identity(callee));URI=\(TestMesh.identity(caller))"
    }

    private func captureCalls(_ lab: MeshLab) async throws {
        let (file, secret) = (lab.folder.file("link.pcap"), "/who-TOP-SECRET")
        // The test's control plane has no certificate.
        let capture = try lab.start(on: 1, ["tshark", "-i", "eth0", "-f", "tcp and not port 2379", "-w", file])
        try await capture.wait(for: "Capture started")

        #expect(
            await lab.ask(python, "/call?http://stock\(secret)")
                == expectedResponse(of: "stock-a", "stock", secret, to: "cart"))
        #expect(
            await lab.ask(go, "/call?http://cart\(secret)") == expectedResponse(of: "cart", "cart", secret, to: "stock")
        )
        #expect(await lab.ask(go, "/grpc?stock:80") == "SERVING <nil>")
        for (host, name, service) in [(python, "cart", "cart"), (go, "stock-a", "stock")] {
            #expect(
                await lab.ask(host, "/call?http://meshed\(secret)")
                    == "200 meshed \(secret) \(TestMesh.identity(service))")
            // This request stays on its own host, so it is not in the capture.
            #expect(
                await lab.get("http://10.97.0.4:8080/call/\(service)\(secret)", on: swift)
                    == "200 " + expectedResponse(of: name, service, secret, to: "meshed"))
        }

        // The last request is deliberately in plaintext. Once the capture contains it, the capture is complete.
        #expect(await lab.get("http://10.97.0.3:15006/who-IN-CLEAR", on: python) == "200 stock-a /who-IN-CLEAR ")
        func isCaptured(_ text: String) -> Bool {
            FileManager.default.contents(atPath: file)?.range(of: Data(text.utf8)) != nil
        }
        try await eventually { isCaptured("stock-a /who-IN-CLEAR") }
        try await capture.end()
        #expect(!isCaptured("TOP-SECRET") && !isCaptured("spiffe://"))
        // Check the first byte of each connection: 0x16 begins a TLS handshake, and 0x47 is the G of GET.
        let fields = ["-T", "fields", "-e", "ip.src", "-e", "ip.dst", "-e", "tcp.payload"]
        let first = "tcp.seq == 1 && tcp.ack == 1 && tcp.len > 0"
        let lines = try await lab.run(on: 1, ["tshark", "-n", "-r", file, "-Y", first] + fields).split(separator: "\n")
        let seen = lines.map { $0.replacing("10.97.0.", with: "").prefix(6).replacing("\t", with: " ") }
        #expect(
            Set(seen.filter { $0.first?.isNumber == true }) == [
                "2 3 16", "3 2 16", "2 4 16", "3 4 16", "4 2 16", "4 3 16", "2 3 47",
            ])
    }

    private func switchModes(_ lab: MeshLab) async throws {
        func inClear() async -> Set<String> {
            var statuses: Set<String> = []
            for url in ["http://10.97.0.2:15006/who", "http://10.97.0.3:15006/who", "http://10.97.0.4:8080/who"] {
                statuses.insert(String(await lab.get(url, on: 1).prefix(3)))
            }
            return statuses
        }
        #expect(await inClear() == ["200"])
        try await lab.mesh("strict", "--force")
        try await eventually { await inClear() == ["403"] }
        #expect(
            await lab.ask(python, "/call?http://stock/who")
                == expectedResponse(of: "stock-a", "stock", "/who", to: "cart"))
        try await lab.mesh("permissive")
        try await eventually { await inClear() == ["200"] }
    }

    private func rejectWrongCaller(_ lab: MeshLab, _ stock: BackgroundProgram) async throws {
        try """
        apiVersion: security.istio.io/v1
        kind: AuthorizationPolicy
        metadata: {name: cart-only}
        spec:
          selector: {matchLabels: {app: stock}}
          action: DENY
          rules:
            - from: [{source: {notPrincipals: [cluster.local/ns/default/sa/cart]}}]
        """.write(toFile: lab.folder.file("policy.yaml"), atomically: true, encoding: .utf8)
        try await lab.mesh("apply", lab.folder.file("policy.yaml"))
        try await eventually { await lab.ask(go, "/call?http://stock/who").hasPrefix("403 ") }
        try await stock.wait(for: "request denied: AuthorizationPolicy default/cart-only rules[0]")
        #expect(await lab.ask(go, "/grpc?stock:80").contains("PermissionDenied"))
        #expect(await lab.ask(python, "/call?http://stock/who").hasPrefix("200 "))
    }

    private func killUnderLoad(_ lab: MeshLab, _ binary: String) async throws {
        let service = try lab.start(on: transparent, nobody + [binary, "stock-b", "0.0.0.0:8080"])
        let (proof, direct) = (try await lab.proof(of: "stock", on: transparent), "http://10.97.0.5:8080/who")
        let doomed = try lab.sidecar("stock", on: transparent, proof: proof, ["--transparent"])
        try await doomed.wait(for: "serving")
        #expect(await lab.get(direct, on: 1).hasPrefix("403 "))
        #expect(
            await lab.ask(transparent, "/call?http://10.97.0.2:15006/who")
                == expectedResponse(of: "cart", "cart", "/who", to: "stock"))
        #expect(await lab.ask(transparent, "/call?\(MeshLab.plane)/version").hasPrefix("200 "))

        func waitForMore() async throws {
            let before = Int(await lab.ask(python, "/progress")) ?? 0
            try await eventually { Int(await lab.ask(python, "/progress")) ?? 0 > before + 200 }
        }
        async let load = lab.ask(python, "/load?http://stock/who")
        try await eventually { await lab.ask(python, "/call?http://stock/who").hasPrefix("200 stock-b") }
        try await waitForMore()
        try await doomed.end(SIGKILL)
        try await waitForMore()
        _ = await lab.ask(python, "/stop")
        let answers = try JSONDecoder().decode([String: Int].self, from: Data(await load.utf8))
        #expect(Set(answers.keys) == ["200 stock-a", "200 stock-b"], "\(answers)")

        #expect(await lab.get(direct, on: 1) == "000 ")
        #expect(await lab.ask(transparent, "/call?\(MeshLab.plane)/version").hasPrefix("failed"))
        let successor = try lab.sidecar("stock", on: transparent, proof: proof, ["--transparent"])
        try await successor.wait(for: "serving")
        #expect(try await successor.end() == 0, "\(successor.output)")
        #expect(await lab.get(direct, on: 1) == "200 stock-b /who ")
        try await service.end()
    }
}
