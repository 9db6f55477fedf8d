import Foundation
import TestSupport

@testable import ApusControlPlane

/// Keys that only tests trust, for tokens that are signed.
enum TokenKeys {
    static let rsa = """
        -----BEGIN RSA PRIVATE KEY-----
        MIIEowIBAAKCAQEAvXKNnA7tmDbkE/1PLbQaXhjgUahmWtgwnS0Su4iyNBOk10cl
        QIrXKXfP3CcWPDBrty8ZZt2oyNfc3M3F1AwLNyPGTyuu/XAiiMasIXzug9IfI6DA
        iRo4EqnhvI0lBngRYb8CyNr87ukTIaXkG5z1PwL2Xkj5B58zv1t0GF2x+zKJRcG8
        NR0XjwITmuRXj2tGWmRYtFADES7cvjqeIT3sLOHh6cT2lSe3pY+Ld3jr2iVQqAKw
        zCiOwlQaA+sgqeklHSYptSRwTQr9dq+4I261yD6USmO6ooq2t6ZKOwALOT04gKjb
        hkcX6WVS8X0yVP1+szCxsmm5eI54qar2wa9FVQIDAQABAoIBAAqeFfOuHoDOar/4
        DWz5UBT//ep1rq7euPLGKOubwKkMhMuP8DWK0n4/ecXT5voemJrep+TM/X2sI3O4
        kKLOvf4sIhwjzZ3kn/rcb5882j1HFHmxs7i7YHMjVER2AKI5Lng09Vn+c/iL1Yeo
        PX2SsWgDqX0lR9e2g3bxEDOhZK04UipRIClrYxwy7cX0UihBs1Pevrpy0m1Zc2Cd
        A47Yir8uKY6Qj4i02nuipnoW+6QxyzSWUqh5ZLHsaMUMZ74j9mNj7x2ZUfrPfxb6
        vVwBepnYc3zwRjxDxd5arl9F9vR1Y7Py463k/d8f55UiHcSmE3FsT80edd2i0M6r
        2pXTEC0CgYEA4RZmJU8rmFzTMvCfUfqhlgL+LbhdY/BgS637i/qHCaaUGH1+ktiA
        o2ulth7CQjsL3DZH/ykmYSU/EWD/Y3VR3mjzZ8YplDE3B1oEJ0rMf/5T5000+zbO
        frIURZA7xcaaVfSCe2U0fg6L6EzWpK55Dye1lmHbiWzvpbx8nZNbq2MCgYEA13cg
        UB3xLmAcerSUDSNUapqVLBX58tLA/p+6E1iKleBcF9ocSQYoJWhSpqrJFN+/p/57
        ZCWeW/DILa8JPF2p2UD3IXO5TbT9k/G/i6L6RA3eUOQbo284M7EO741C05oPrAUs
        dxMn8eAFw8i0kcds8PBZxog5yOLMuVA+x3cdlecCgYAVuurbmTwVNojxNwe6i17E
        M7/EPDNP7anuRHqvdd1Jkjpj7uGkXaB1pnPWFDwe1sJ7XQYwXRGmeUkQbXPabz4b
        Ibi2AQyMkP/GBuu1u2Poy23gO7Tst8rRsnGAkb8jhdvqhnN+ZDPgI5lgMOLb/TgU
        vXmrbgEa0FiGgJ7rO4mzDwKBgQCnncWmbdSc9inRjz8JhW17TOw1EpeSPj/jFRDl
        UeDlvVcHOyb76+05RJHflEa/lVx8bO1CuD0cWxDu8RbnPhoOp4pZHLSP7ffCqrMP
        BudYH83N8dZKaxA2rkvnMWZGRLhiYtf3fhB6CoORjkZijdiDCwdb+ceyLjWDCBj+
        hPygCwKBgBYOZXffAZjU0gPOSOyiHLbzPTYQRMDrtmmi8EpqGuiktfGEVx/BOC/k
        y7n6JyZgtQ0IzHtJ+QkHt9a6aAAZBdyeqTB5GjN/oTq3c9tDJBYGCidJsWecyiSo
        3co8kZ0Qo8SaCRM+li5sN5iYKvyldw2euTiCEr6Lg9/D0esimj5c
        -----END RSA PRIVATE KEY-----
        """

    static let rsaPublic = """
        -----BEGIN PUBLIC KEY-----
        MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAvXKNnA7tmDbkE/1PLbQa
        XhjgUahmWtgwnS0Su4iyNBOk10clQIrXKXfP3CcWPDBrty8ZZt2oyNfc3M3F1AwL
        NyPGTyuu/XAiiMasIXzug9IfI6DAiRo4EqnhvI0lBngRYb8CyNr87ukTIaXkG5z1
        PwL2Xkj5B58zv1t0GF2x+zKJRcG8NR0XjwITmuRXj2tGWmRYtFADES7cvjqeIT3s
        LOHh6cT2lSe3pY+Ld3jr2iVQqAKwzCiOwlQaA+sgqeklHSYptSRwTQr9dq+4I261
        yD6USmO6ooq2t6ZKOwALOT04gKjbhkcX6WVS8X0yVP1+szCxsmm5eI54qar2wa9F
        VQIDAQAB
        -----END PUBLIC KEY-----
        """

    static let p256 = """
        -----BEGIN EC PRIVATE KEY-----
        MHcCAQEEIHb6cb2NcjO6tAvOebSAA56ME5x23Pl+iXV8JM9EQJGzoAoGCCqGSM49
        AwEHoUQDQgAEklMS7CScyFk6c0npAV/f8xSsYc7VqMx/rkcpLwKvzcJbxqHZG10u
        311Vaj+yJcr51qR3ZqocBa3gTlFPGWGh6w==
        -----END EC PRIVATE KEY-----
        """

    static let p256Public = """
        -----BEGIN PUBLIC KEY-----
        MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEklMS7CScyFk6c0npAV/f8xSsYc7V
        qMx/rkcpLwKvzcJbxqHZG10u311Vaj+yJcr51qR3ZqocBa3gTlFPGWGh6w==
        -----END PUBLIC KEY-----
        """

    static let p384 = """
        -----BEGIN EC PRIVATE KEY-----
        MIGkAgEBBDCgo+iYgkcawSDGBME3UD3T+MleouFzTIaBEpiBG3z4hupdTClZ62Nc
        3bpvw2sG5JGgBwYFK4EEACKhZANiAATKpMNbqePNNELLSSsK6/Os56X8QwxuFxEF
        DdD0hTlRwnUNO4/troY35FoNGIW1DrDCaLM6gsGp7i3UY2yuX+/RKOFWdEdZpV7e
        uQeAtJJKQvAZXgLAdibo682imUe3KN0=
        -----END EC PRIVATE KEY-----
        """

    static let p521 = """
        -----BEGIN EC PRIVATE KEY-----
        MIHcAgEBBEIAzswHFaeIu8WK7RAz1yUjPfPZUrj6nseMKYT9x75XM88kBg56GDED
        P0XCTB9T4RpFT6OABCt8pcozJxSCForSVNCgBwYFK4EEACOhgYkDgYYABAHzEvoI
        BgADvnIjviFFC1oH9aQNoE8UOdZVAtu9p9JMAwRXB9QDvGFF0qzMdNBrvk22NX8t
        kcSt9wGWY/jZHI/3+wAxg9ppvoavrlVbLOAl2ldzT2lsixJfbmXYJd8p+tdqQAh9
        XW8G+NkK42GK1E31VjLkVCpcXIKsh2V/b0HAJgHDEQ==
        -----END EC PRIVATE KEY-----
        """

    static let ed25519 = """
        -----BEGIN PRIVATE KEY-----
        MC4CAQAwBQYDK2VwBCIEIGqS/aupbvwDPBJhaArFBQbL3WVfpzbC9Z21pzi77Vcj
        -----END PRIVATE KEY-----
        """

    static let ed25519Public = """
        -----BEGIN PUBLIC KEY-----
        MCowBQYDK2VwAyEAHJ7jdu6UsXntOepJrUIzj1U5lwtrN0f0DG/8ZLBmTPU=
        -----END PUBLIC KEY-----
        """

    static let secret = "nobody knows\n"

    /// Returns the private key for `method`.
    static func privateKey(_ method: SignedTokens.Method) -> String {
        switch method {
        case .rs256, .rs384, .rs512, .ps256, .ps384, .ps512: rsa
        case .es256: p256
        case .es384: p384
        case .es512: p521
        case .hs256, .hs384, .hs512: secret
        case .edDSA: ed25519
        }
    }

    /// Writes `text` to a file, and returns its path.
    static func write(_ text: String, to folder: TemporaryDirectory) throws -> String {
        let path = folder.file(UUID().uuidString)
        try Data(text.utf8).write(to: URL(filePath: path))
        return path
    }
}
