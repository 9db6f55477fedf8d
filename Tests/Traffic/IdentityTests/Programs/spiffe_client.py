"""Follows the Workload API at SPIFFE_ENDPOINT_SOCKET with PyPI's `spiffe`, until a renewal and a second root have come."""
import queue

from spiffe import TrustDomain, WorkloadApiClient

updates = queue.Queue()
with WorkloadApiClient() as client:
    svid = client.fetch_x509_svid()
    [root] = client.fetch_x509_bundles().get_bundle_for_trust_domain(TrustDomain("cluster.local")).x509_authorities
    leaf, intermediate = svid.cert_chain
    leaf.verify_directly_issued_by(intermediate)
    intermediate.verify_directly_issued_by(root)
    assert svid.private_key.public_key() == leaf.public_key()

    client.stream_x509_contexts(updates.put, updates.put)
    assert updates.get().default_svid.leaf == leaf
    print("first", svid.spiffe_id, flush=True)
    context = updates.get()
    assert context.default_svid.leaf.public_key() != leaf.public_key()
    roots = context.x509_bundle_set.get_bundle_for_trust_domain(svid.spiffe_id.trust_domain).x509_authorities
    print("renewed", context.default_svid.spiffe_id, "with", len(roots), "roots", flush=True)
