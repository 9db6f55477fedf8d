import ApusDeployment
import ApusJSON
import Foundation
import TestSupport
import Testing

@testable import ApusKubernetes

extension ConformanceTests.KubernetesTests {
    @Test func `a plugin runs again only when its token has expired or is rejected`() async throws {
        try await Space.run { space in
            let token = try await space.token()
            // The plugin's first run prints a token that the server rejects.
            let user = try space.plugin(
                #"[ -e "$0.ran" ] && exec cat "$0.json"; touch "$0.ran"; sed 's/"token":"/&x/' "$0.json""#)
            try space.writeCredential(#""token":"\#(token)""#)
            let deployment = try space.deployment(user: user)
            _ = try await deployment.services()
            #expect(space.pluginRuns == 2)
            _ = try await deployment.services()
            #expect(space.pluginRuns == 2)

            try space.writeCredential(#""token":"\#(token)", "expirationTimestamp": "2001-01-01T00:00:00.5+02:00""#)
            let expiring = try space.deployment(user: user)
            _ = try await expiring.services()
            let runs = space.pluginRuns
            try space.writeCredential(#""token":"\#(token)", "expirationTimestamp": "2200-01-01T00:00:00Z""#)
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<5 { group.addTask { _ = try await expiring.services() } }
            }
            #expect(space.pluginRuns == runs + 1)

            _ = try await space.deployment(user: "token: \(token), \(user)").services()
            #expect(space.pluginRuns == runs + 1)
            try space.writeCredential(#""token":"wrong""#)
            await expectFailure(.permissionDenied, "401") { _ = try await space.deployment(user: user).services() }
            #expect(space.pluginRuns == runs + 3)
        }
    }

    @Test(arguments: ["v1", "v1beta1"])
    func `a plugin gets what kubectl gives it, and may return a certificate`(version: String) async throws {
        try await Space.run { space in
            let user = try space.plugin(
                #"echo "[$KUBERNETES_EXEC_INFO, \"$1\", \"$2\", \"$TEAM\"]" >"$0.input"; cat "$0.json""#,
                version: version,
                more: "args: [--region, a b], env: [{name: TEAM, value: shop}], provideClusterInfo: true")
            let (certificate, key) = (
                TestCertificates.client.debugDescription, TestCertificates.clientKey.debugDescription
            )
            try space.writeCredential(
                #""clientCertificateData": \#(certificate), "clientKeyData": \#(key)"#, version: version)
            let cluster = """
                certificate-authority: ca.crt, tls-server-name: localhost, extensions: \
                [{name: client.authentication.k8s.io/exec, extension: {audience: a, size: 2, all: [true, "1"]}}]
                """
            func input() throws -> JSONValue {
                try JSONDecoder().decode(JSONValue.self, from: Data(space.folder.read("login.input").utf8))
            }
            _ = try await space.deployment(cluster: cluster, user: user).services()
            let ours = try input()
            try await space.server.kubectl("--kubeconfig", space.folder.file("kubeconfig"), "get", "pods")
            #expect(try input() == ours && space.pluginRuns == 2)
        }
    }

    @Test func `a plugin can prompt at the terminal, and says so if there is none`() async throws {
        try await Space.run { space in
            let user = try space.plugin(#"read -r code; sed "s/CODE/$code/" "$0.json""#, mode: "Always")
            try space.writeCredential(#""token": "CODE""#)
            let ps = [try BuiltProgram.url("apus").path, "ps", "--kubeconfig", try space.kubeconfig(user: user)]
            #expect(try await ForeignProgram(ps).outcome().output.contains("not a terminal"))
            let terminal = ["timeout", "120", "python3", "-c", "import pty, sys; pty.spawn(sys.argv[1:])"]
            #expect(try await ForeignProgram(terminal + ps).run(input: "admin\n").contains("SERVICE"))
        }
    }

    @Test func `a plugin that fails is named with the cause, and its output is not quoted`() async throws {
        try await Space.run { space in
            func expect(_ code: DeploymentError.Code, _ text: String, from user: String) async {
                let error = await #expect(throws: DeploymentError.self) {
                    try await space.deployment(user: user).services()
                }
                let message = error?.message ?? ""
                #expect(error?.code == code && message.contains(text), "\(message)")
                #expect(message.contains("credential plugin") && !message.contains("hunter2"))
            }
            await expect(.failed, "ended with status 3", from: try space.plugin("echo hunter2; exit 3"))
            await expect(.failed, "more than \(ExecPlugin.maxOutputBytes) bytes", from: try space.plugin("exec yes"))
            await expect(.invalid, "did not print an ExecCredential", from: try space.plugin("echo hunter2"))
            let user = try space.plugin(#"cat "$0.json""#, more: "installHint: see the wiki")
            let statuses = [
                ("", "neither a token"), (#""clientKeyData": "hunter2""#, "both a client certificate"),
                (#""token": "hunter2", "expirationTimestamp": "soon""#, "RFC 3339"),
            ]
            for (status, text) in statuses {
                try space.writeCredential(status)
                await expect(.invalid, text, from: user)
            }
            try space.writeCredential(#""token": "hunter2""#, version: "v1beta1")
            await expect(.invalid, "v1beta1, but the kubeconfig has", from: user)
            await expect(.invalid, "was not found\nsee the wiki", from: user.replacing("./login", with: "./missing"))

            let hanging = try space.kubeconfig(user: space.plugin("exec sleep 600"))
            // At a terminal the time limit is much longer, because the plugin may prompt the user.
            guard isatty(STDIN_FILENO) == 0 else { return }
            await expectFailure(.timedOut, "credential plugin") {
                _ = try await KubernetesDeployment(.kubeconfig(hanging), timeout: .milliseconds(100)).services()
            }
        }
    }
}

extension KubernetesNamespace {
    fileprivate var pluginRuns: Int { folder.read("login.runs").count }

    /// Writes the shell script `login`, and returns the members of a user who runs it.
    fileprivate func plugin(_ script: String, version: String = "v1", mode: String = "Never", more: String = "") throws
        -> String
    {
        chmod(try folder.write("#!/bin/sh\necho >>\"$0.runs\"\n\(script)\n", to: "login"), 0o700)
        return
            "exec: {apiVersion: client.authentication.k8s.io/\(version), command: ./login, interactiveMode: \(mode), \(more)}"
    }

    /// Writes the `ExecCredential` with these members of its status to `login.json`.
    fileprivate func writeCredential(_ status: String, version: String = "v1") throws {
        try folder.write(
            #"{"apiVersion": "client.authentication.k8s.io/\#(version)", "kind": "ExecCredential", "status": {\#(status)}}"#,
            to: "login.json")
    }
}
