import { ApiError } from '@muster/protocol/api/api-error.ts'
import { machineNameIn, type NamingDefinition } from '@muster/protocol/network/machine-name.ts'
import type { DesiredState } from '@muster/protocol/wire/clusters/deployments.ts'
import { compareDefinitions, type DefinitionDifference } from '../definition/compare-definitions.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { findSigner } from '../revisions/find-signer.ts'
import type { VerifiedCluster } from './read-cluster.ts'

/** A deployment was not applied, because someone else changed the cluster after it was planned. */
export class ConcurrentChangeError extends DeployError {
  /** What the other change did. */
  readonly differences: readonly DefinitionDifference[]

  /** @param planned - what the plan started from; undefined for a new cluster */
  constructor(planned: VerifiedCluster | undefined, current: VerifiedCluster) {
    const who = lastSignerOf(current)?.label ?? 'Someone else'
    super('deployment-changed', `${who} changed ${current.name} after you planned this. Your change was not applied`, {
      hint: 'Review that change, include what you want to keep, and deploy again.',
    })
    const [before, after] = [planned?.active?.definition, current.active?.definition]
    this.differences = [
      ...(after === undefined ? [] : compareDefinitions(before ?? { services: [], clouds: [] }, after)),
      ...compareStates(planned?.deployment?.state, current.deployment?.state, after),
    ]
  }
}

/** Whether a request failed because another client was faster. */
export function isLostRace(error: unknown): boolean {
  return error instanceof ApiError && (error.code === 'deployment-changed' || error.code === 'cluster-name-taken')
}

/** Who signed a cluster's latest revision, with a label such as `bob` or `alice (laptop)`. */
export function lastSignerOf({
  active,
  deployment,
  owner,
}: VerifiedCluster): { readonly accountId: string; readonly label: string } | undefined {
  if (active === undefined) return undefined
  const { authority, by } = active.signed
  const signer = findSigner(authority, deployment?.signed.by ?? by)
  if (signer === undefined) return undefined
  const { accountId, name } = signer
  if (accountId !== authority.keyring.accountId) return { accountId, label: name }
  return { accountId, label: owner === undefined ? `Your device "${name}"` : `${owner} (${name})` }
}

const REQUESTS = {
  isEnding: 'deletion of all machines',
  isPaused: 'pause',
  drained: 'drained machines',
  leaving: 'clouds that workers are leaving',
  stopped: 'stopped machines',
  restarts: 'restarted machines',
  toReplace: 'machines to replace',
  deleteData: 'disks that may be destroyed',
} as const

function compareStates(
  before: DesiredState | undefined,
  after: DesiredState | undefined,
  definition: NamingDefinition | undefined,
): readonly DefinitionDifference[] {
  const countsOf = (state: DesiredState | undefined) =>
    new Map(state?.machines.map(({ service, cloud, count }) => [`${service} in ${cloud}`, count]))
  const [was, is] = [countsOf(before), countsOf(after)]
  const counts = [...new Set([...was.keys(), ...is.keys()])].flatMap((key) => {
    const [from = 0, to = 0] = [was.get(key), is.get(key)]
    return from === to ? [] : [`${key}: ${from} → ${to}`]
  })
  const requests = (Object.keys(REQUESTS) as (keyof typeof REQUESTS)[]).flatMap((key) => {
    const [from, to] = [before, after].map((state) => formatRequest(state?.[key], definition))
    return from === to ? [] : [`${REQUESTS[key]}: ${from} → ${to}`]
  })
  const details = [...counts, ...requests]
  return details.length === 0 ? [] : [{ change: 'changed', subject: 'machines', details }]
}

function formatRequest(value: DesiredState[keyof typeof REQUESTS], definition: NamingDefinition | undefined): string {
  if (typeof value === 'boolean') return value ? 'yes' : 'none'
  const names = (value ?? []).map((item) => (typeof item === 'string' ? item : machineNameIn(definition, item)))
  return names.join(', ') || 'none'
}
