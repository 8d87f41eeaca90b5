import { forwardedMeshPort } from '@muster/protocol/wire/clusters/network.ts'
import type { MemberStatement } from '../membership/member-messages.ts'
import { MeshError } from '../mesh-error.ts'
import { MAX_ADDRESSES, type PresencePayload, type ServicePayload } from '../records/payloads.ts'
import { dispatch } from './dispatch.ts'
import type { NodeState } from './node-state.ts'
import { addressOf, ownService } from './own-service.ts'
import { ownMembership } from './phase.ts'

const MAX_ADDRESS_BYTES = 128
/** Space for all addresses in a record whose other fields have their usual size. */
const MAX_ADDRESSES_BYTES = 270
const MAX_PROGRAM_BYTES = 24

/** Publishes this node's presence and service records. */
export interface OwnStatements {
  /** Call it whenever something may have changed; unchanged statements are not published again. */
  refresh(): void
}

/** Creates the publisher without publishing anything. */
export function createOwnStatements(node: NodeState): OwnStatements {
  const publish = (statement: MemberStatement) => {
    try {
      dispatch(node, { type: 'state', statement })
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      node.deps.log.error({ error, kind: statement.kind }, 'cannot publish a record')
    }
  }
  return {
    refresh() {
      const own = ownMembership(node)
      if (own === undefined || node.member === undefined || node.hasLeft) return
      const { cloud } = own.slot
      publish({ kind: 'presence', subject: '', payload: presenceOf(node, cloud) })
      const service = ownService(node)
      const address = addressOf(node)
      if (service !== undefined && address !== undefined) {
        const payload = { cloud, address, ports: portsOf(service.provides ?? []), health: node.own.health }
        publish({ kind: 'service', subject: service.name, payload })
      }
    },
  }
}

function presenceOf(node: NodeState, cloud: string): PresencePayload {
  const { host, program } = node.deps
  const { publicAddress, publicPort } = node.own
  const addresses = withPublicAddress(host.addresses(), node.own).filter(
    (address) => Buffer.byteLength(address) <= MAX_ADDRESS_BYTES,
  )
  const address = addressOf(node)
  return {
    cloud,
    state: node.own.state,
    addresses: fitting(addresses.slice(0, MAX_ADDRESSES)),
    program: Buffer.from(program).subarray(0, MAX_PROGRAM_BYTES).toString(),
    ...(address === undefined ? {} : { address }),
    ...(publicAddress === undefined ? {} : { publicAddress }),
    ...(publicPort === undefined ? {} : { publicPort }),
  }
}

/** A floating address is on no interface, but forwards the same port. A gateway forwards another one. */
function withPublicAddress(
  addresses: readonly string[],
  { publicAddress, publicPort }: NodeState['own'],
): readonly string[] {
  const ownPort = addresses.map((address) => /^\/ip4\/[^/]+\/tcp\/(\d+)$/.exec(address)?.[1]).find(Boolean)
  const port = publicPort === undefined ? ownPort : forwardedMeshPort(publicPort)
  if (publicAddress === undefined || port === undefined) return addresses
  return [...new Set([`/ip4/${publicAddress}/tcp/${port}`, ...addresses])]
}

/** Drops the last addresses until the record is sure to fit. Relayed ones are long. */
function fitting(addresses: readonly string[]): readonly string[] {
  return addresses.join('').length > MAX_ADDRESSES_BYTES ? fitting(addresses.slice(0, -1)) : addresses
}

function portsOf(ports: readonly { readonly name: string; readonly port: number }[]): ServicePayload['ports'] {
  return ports.map(({ name, port }) => ({ name, port }))
}
