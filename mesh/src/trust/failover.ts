import { type Identity, signedBytes, verifySignature } from './identity.ts'

/**
 * A cloud agent's signed statement that a singleton has failed over to another cloud; see
 * `clusters/src/failover/failovers.ts`.
 */
export interface SignedFailover {
  /** PeerId of the signing agent. The receiver must check that this agent had the singleton. */
  readonly by: string
  readonly service: string
  readonly cloud: string
  readonly generation: number
  /** Base64url. */
  readonly signature: string
}

const PURPOSE = 'muster-hand-over-1'

/** Signs a failover for a cluster. */
export function signFailover(
  cluster: string,
  content: Pick<SignedFailover, 'service' | 'cloud' | 'generation'>,
  agent: Identity,
): SignedFailover {
  const signature = Buffer.from(agent.sign(bytesOf(cluster, content))).toString('base64url')
  return { by: agent.peer, ...content, signature }
}

/** Whether a failover has a valid signature from its agent for this cluster. */
export function isFailoverSigned(cluster: string, failover: SignedFailover): boolean {
  return verifySignature(failover.by, Buffer.from(failover.signature, 'base64url'), bytesOf(cluster, failover))
}

function bytesOf(cluster: string, { service, cloud, generation }: Omit<SignedFailover, 'by' | 'signature'>) {
  return signedBytes(PURPOSE, cluster, service, cloud, String(generation))
}
