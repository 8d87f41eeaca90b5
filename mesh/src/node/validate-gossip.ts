import { type Arrival, type Verdict, validateRecord } from '../records/validate-record.ts'
import type { GossipVerdict } from '../transport/network-host.ts'
import { verifySignature } from '../trust/identity.ts'
import type { PeerId } from '../trust/membership.ts'
import type { CertificateRequests } from './certificate-requests.ts'
import { storeRecord } from './dispatch.ts'
import { countRefusal, USUAL_REFUSALS } from './monitor.ts'
import type { NodeState } from './node-state.ts'

/** Validates a record before gossipsub passes it on; requests the owner's certificate if needed. */
export async function validateGossip(
  node: NodeState,
  requests: CertificateRequests,
  topic: string,
  bytes: Uint8Array,
  from: PeerId,
): Promise<GossipVerdict> {
  node.monitor.counts.recordsReceived += 1
  const first = acceptRecord(node, bytes, { topic, isCertificateRequested: false }, from)
  if (first?.verdict !== 'fetch-certificate') return verdictOf(first)
  // The neighbor may be busy, or the certificate may still be in transit, so the sender is not penalized.
  if (!(await requests.request(from, first.owner))) {
    node.monitor.refusals.count('no-certificate', { peer: from })
    return { verdict: 'ignore' }
  }
  return verdictOf(acceptRecord(node, bytes, { topic, isCertificateRequested: true }, from))
}

/** Validates a record, stores it if valid, and counts refusals. Undefined before there is a member. */
export function acceptRecord(
  node: NodeState,
  bytes: Uint8Array,
  arrival: Omit<Arrival, 'now'>,
  from: PeerId,
): Verdict | undefined {
  const { roster, member, deps } = node
  if (roster === undefined || member === undefined) return undefined
  const verdict = validateRecord(
    bytes,
    { ...arrival, now: deps.clock.now() },
    {
      cluster: deps.trust.cluster,
      verify: verifySignature,
      membershipOf: roster.membershipOf,
      store: {
        check: member.store.check,
        insert: (signed, topic) => storeRecord(node, member, signed, topic, arrival.topic !== undefined),
      },
    },
  )
  if ('cause' in verdict && verdict.cause !== 'duplicate' && !USUAL_REFUSALS.has(verdict.cause)) {
    node.monitor.refusals.count(verdict.cause, { peer: from })
    node.monitor.trace('refused', `a record: ${verdict.cause}`, { peer: from })
  }
  return verdict
}

/**
 * Admits a certificate from a peer and counts refusals. This node's own certificate comes only from joining: otherwise the
 * agent of another cloud could move the machine to its cloud, and then assign it a context.
 */
export async function admitCertificate(node: NodeState, certificate: string, from: PeerId): Promise<void> {
  try {
    await node.roster?.admit(certificate, node.deps.clock.now(), node.deps.identity.peer)
  } catch (error) {
    countRefusal(node.monitor, error, from)
  }
}

function verdictOf(verdict: Verdict | undefined): GossipVerdict {
  switch (verdict?.verdict) {
    case 'accept':
      return { verdict: 'accept', message: verdict.stored }
    case 'reject':
      return { verdict: 'reject' }
    default:
      return { verdict: 'ignore' }
  }
}
