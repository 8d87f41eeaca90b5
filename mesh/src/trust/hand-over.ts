import { type Identity, signedBytes, verifySignature } from './identity.ts'

/** The word of a cloud agent that another cloud has a machine now; see `clusters/src/failover/hand-overs.ts`. */
export interface SignedHandOver {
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
export function signHandOver(
  cluster: string,
  content: Pick<SignedHandOver, 'service' | 'cloud' | 'generation'>,
  agent: Identity,
): SignedHandOver {
  const signature = Buffer.from(agent.sign(bytesOf(cluster, content))).toString('base64url')
  return { by: agent.peer, ...content, signature }
}

/** Whether a hand-over is as its agent has signed it for this cluster. */
export function isHandOverSigned(cluster: string, handOver: SignedHandOver): boolean {
  return verifySignature(handOver.by, Buffer.from(handOver.signature, 'base64url'), bytesOf(cluster, handOver))
}

function bytesOf(cluster: string, { service, cloud, generation }: Omit<SignedHandOver, 'by' | 'signature'>) {
  return signedBytes(PURPOSE, cluster, service, cloud, String(generation))
}
