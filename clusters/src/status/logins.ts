import { BASTION_USER, type BastionRoute } from '@muster/protocol/wire/clusters/bastion.ts'
import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'

/** A machine that people can log in to. */
export interface LoginMachine {
  readonly name: string
  readonly service: string
  readonly address: string
  /** Present if ssh is reached through a forwarded port. */
  readonly port?: number
  /** Present if ssh is reached through a gateway, whose `address` it then has. */
  readonly bastion?: BastionRoute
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
    joined.flatMap(({ service, name, addresses, forwarded, bastion, conditions = [] }): LoginMachine[] => {
      if (service !== own) return []
      if (bastion !== undefined) return [{ name, service, address: bastion.address, bastion, isPublic: true }]
      if (conditions.some(({ type }) => type === 'not-forwarded')) return []
      // The public address is listed last.
      const address = forwarded?.address ?? addresses.at(access === 'public' ? -1 : 0) ?? ''
      const port = forwarded === undefined ? {} : { port: forwarded.port }
      return ADDRESS.test(address) ? [{ name, service, address, ...port, isPublic: access === 'public' }] : []
    }),
  )
}

/** Why nobody can log in to a machine for which `isSimulated` is true. */
export const SIMULATED_MACHINES = 'Its machines are only processes, and have no ssh server.'

/** Whether a machine is one of the `process` driver, as in the demo. Only those have a loopback address of their own. */
export function isSimulated({ address }: LoginMachine): boolean {
  return /^127\.[1-9]/.test(address)
}

/** Formats the command that logs in to a machine, such as `ssh -p 42000 ada@203.0.113.7`. */
export function formatLogin({ address, port, bastion }: LoginMachine, user: string | undefined): string {
  const ssh = (number = 22) => (number === 22 ? 'ssh' : `ssh -p ${number}`)
  const prefix = user === undefined ? '' : `${user}@`
  if (bastion === undefined) return `${ssh(port)} ${prefix}${address}`
  return `ssh -o ProxyCommand="${ssh(bastion.port)} ${BASTION_USER}@${address} %h" ${prefix}${bastion.target}`
}
