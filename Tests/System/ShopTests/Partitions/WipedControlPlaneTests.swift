import AsyncHTTPClient
import Foundation
import TestSupport
import TestTiers
import Testing

extension LiveTests {
    @Suite(.tags(.prove)) struct WipedControlPlaneTests {
        @Test(.timeLimit(.minutes(10))) func `a logout outlasts the loss of the control plane's data`() async throws {
            let shop = try await PartitionedShop()
            try await shop.run(processes: 1) {
                let staying = try await Customer("ada", client: .shared, url: shop.url)
                var leaving = staying
                try await leaving.logInAgain()
                #expect(try await Customer.retrying { try await leaving.logOut() }.status == 204)

                try await shop.controlPlane.kill()
                try FileManager.default.removeItem(atPath: shop.controlPlane.dataPath)
                try shop.controlPlane.start()
                try await shop.controlPlane.waitUntilReady()
                // The user service reads the control plane for each token.
                #expect(try await Customer.retrying { try await leaving.get("/users/someone") }.status == 401)

                // A new process can know of the logout only from the control plane.
                try await shop.stop(1)
                try await shop.start(1)
                #expect(try await Customer.retrying { try await staying.get("/orders") }.status == 200)
                try await eventually { try await leaving.get("/orders").status == 401 }
            }
        }
    }
}
