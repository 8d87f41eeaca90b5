import { type Identity, signedBytes, verifySignature } from './identity.ts'

/** The word of a cloud agent that another cloud has a machine now; see `clusters/src/failover/hand-overs.ts`. */
export interface SignedFailover {
  /** PeerId of the agent. Whether it had the machine is for the reader to find out. */
  readonly by: string
  readonly service: string
  readonly cloud: string
  readonly generation: number
  /** Base64url. */
  readonly signature: string
}

const PURPOSE = 'muster-hand-over-1'

/** Signs a hand-over in a cluster. */
export function signFailover(
  cluster: string,
  content: Pick<SignedFailover, 'service' | 'cloud' | 'generation'>,
  agent: Identity,
): SignedFailover {
  const signature = Buffer.from(agent.sign(bytesOf(cluster, content))).toString('base64url')
  return { by: agent.peer, ...content, signature }
}

/** Whether a hand-over is as its agent has signed it for this cluster. */
export function isFailoverSigned(cluster: string, failover: SignedFailover): boolean {
  return verifySignature(failover.by, Buffer.from(failover.signature, 'base64url'), bytesOf(cluster, failover))
}

function bytesOf(cluster: string, { service, cloud, generation }: Omit<SignedFailover, 'by' | 'signature'>) {
  return signedBytes(PURPOSE, cluster, service, cloud, String(generation))
}
