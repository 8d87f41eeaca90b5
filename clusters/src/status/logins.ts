import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'

/** A machine that people can log in to. */
export interface LoginMachine {
  readonly name: string
  readonly service: string
  readonly address: string
  /** Present if ssh is reached through a port of a gateway. */
  readonly port?: number
  /** False if the address is reachable only from inside its cloud. */
  readonly isPublic: boolean
}

/** Addresses come from clouds, and end up in ssh's configuration and in commands to paste. */
const ADDRESS = /^[0-9a-f:][0-9a-f.:]{1,44}$/i

/** Lists the running machines of the fixed services, best first: public ones, and among those the one with the queue. */
export function findLogins(
  { services }: Pick<ClusterDefinition, 'services'>,
  { state, clouds }: Pick<Deployment, 'state' | 'clouds'>,
): readonly LoginMachine[] {
  const rank = ({ access, demand, kind }: ClusterService) =>
    (access === 'public' ? 4 : 0) + (demand === undefined ? 0 : 2) + (kind === 'singleton' ? 1 : 0)
  const fixed = services.filter(({ kind }) => kind !== 'scalable').toSorted((left, right) => rank(right) - rank(left))
  const joined = (state === 'running' ? clouds : [])
    .flatMap(({ machines }) => machines)
    .filter(({ phase }) => phase === 'joined')
    .toSorted((left, right) => left.slot - right.slot || right.generation - left.generation)
  return fixed.flatMap(({ name: own, access }) =>
    joined.flatMap(({ service, name, addresses, forwarded, conditions = [] }) => {
      if (service !== own || conditions.some(({ type }) => type === 'not-forwarded')) return []
      // The public address is listed last.
      const address = forwarded?.address ?? addresses.at(access === 'public' ? -1 : 0) ?? ''
      const port = forwarded === undefined ? {} : { port: forwarded.port }
      return ADDRESS.test(address) ? [{ name, service, address, ...port, isPublic: access === 'public' }] : []
    }),
  )
}

/** Formats the command that logs in to a machine, such as `ssh -p 42000 ada@203.0.113.7`. */
export function formatLogin({ address, port }: LoginMachine, user: string | undefined): string {
  return `ssh ${port === undefined ? '' : `-p ${port} `}${user === undefined ? '' : `${user}@`}${address}`
}
