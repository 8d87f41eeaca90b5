import { allItems } from '@muster/protocol/api/paging.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { sshKeysOf } from '@muster/protocol/orders/ssh-keys.ts'
import { openBundle } from '../deploy/context-bundle.ts'
import { userNameOf } from '../planning/plan-users.ts'
import type { RemovalPlan } from './remove-device.ts'
import { findOwner, sshKeysOfAll } from './suspects.ts'
import { forEachCluster, readLive, type SyncResult } from './sync-clusters.ts'

/** Says what a removal will do, as sentences. @param gateways - names of the clouds that have one */
export function formatRemovalEffects(
  { running, lastChanged, staying }: RemovalPlan,
  gateways: readonly string[],
): string[] {
  return [
    'Its signing key and its ssh keys are revoked, and so are unused linking files. All your other sessions and tokens end, including those of CI jobs.',
    running.length > 0 &&
      `${running.join(', ')}: new secrets and host keys, so other users need new invitations. Services restart: Slurm's batch jobs keep running, but other work may be interrupted.`,
    gateways.length > 0 &&
      `The gateway of ${gateways.join(', ')}: new keys. Root's ssh keys there that belong to none of your devices are deleted.`,
    lastChanged.length > 0 && `It made the latest change to ${lastChanged.join(', ')}, which stays in effect.`,
    `These devices stay: ${['this one', ...staying.map(({ name, signing }) => `"${name}" (${signing.slice(0, 8)})`)].join(', ')}.`,
  ].filter((sentence) => sentence !== false)
}

/** Formats the clusters and access lists that could not be signed, as steps. */
export function formatFailures(results: readonly SyncResult[]): string[] {
  const steps = results.flatMap(({ name, error }) =>
    error === undefined ? [] : `${name} was not updated. ${error.message}. ${error.hint ?? 'Try again.'}`,
  )
  return [...new Set(steps)]
}

/**
 * Lists what only the owner can do after a removal, as sentences. They contain untrusted names.
 */
export async function findOpenSteps(client: OwnerClient, options: CallOptions): Promise<readonly string[]> {
  const lastChanged = client.keyring().removal?.lastChanged ?? []
  return [
    ...(await findClusterSteps(client, options)),
    ...lastChanged.map(
      (name) =>
        `If the latest change to ${name} was not yours, deploy your own file with "muster up --rotate-secrets", and replace its machines.`,
    ),
    ...(await findShareSteps(client, options)),
    ...(await findMachineSteps(client, options)),
    ...(await findAccountSteps(client, options)),
  ]
}

async function findClusterSteps(client: OwnerClient, options: CallOptions): Promise<readonly string[]> {
  const { account } = await client.api.accounts.session(options)
  const keys = { user: userNameOf(account.login), known: new Set(sshKeysOfAll(client.keyring().clients)) }
  const steps: string[] = []
  await forEachCluster(client, options, async (cluster) => {
    const { name } = cluster
    const { deployment } = await readLive(client, cluster, options)
    if (deployment?.state.isEnding !== false) return false
    const { roster } = deployment.state
    const own = findOwner(roster, keys)
    const invited = (roster?.users ?? []).filter((user) => user !== own).map((user) => user.name)
    if (invited.length > 0)
      steps.push(`Invite ${invited.join(', ')} again: muster cluster user list ${name} --invitations`)
    if (own?.keys.length === 0)
      steps.push(`You have no ssh key on ${name}. Add one: muster cluster user add ${name} ${own.name} --key FILE`)
    const chosen = Object.keys((await openBundle(client.party.identity, deployment.bundle)).secrets ?? {})
    if (chosen.length > 0)
      steps.push(
        `Change the secrets that you set for ${name} (${chosen.join(', ')}): muster up ${name} --secret-file NAME=FILE`,
      )
    return false
  })
  return steps
}

/** A share signs nothing, so it stays. It does show contexts, and lets others propose changes. */
async function findShareSteps({ api }: OwnerClient, options: CallOptions): Promise<readonly string[]> {
  const steps: string[] = []
  for (const [kind, resources] of [
    ['context', api.contexts],
    ['cluster', api.clusters],
  ] as const) {
    const shared: string[] = []
    for (const { id, name } of await allItems<{ id: string; name: string }>((page) => resources.list(page), options))
      if ((await resources.shares.list(id, options)).length > 0) shared.push(name)
    if (shared.length > 0)
      steps.push(
        `Check whom ${shared.join(', ')} ${shared.length === 1 ? 'is' : 'are'} shared with: muster share ${kind} NAME`,
      )
  }
  return steps
}

async function findMachineSteps({ api }: OwnerClient, options: CallOptions): Promise<readonly string[]> {
  const machines = await allItems((page) => api.machines.list(page), options)
  const namesOf = (some: typeof machines) => some.map(({ name }) => name).join(', ')
  const offline = machines.filter(({ isOnline }) => !isOnline)
  return [
    offline.length > 0 &&
      `These paired machines are offline, and trust it until they next connect: ${namesOf(offline)}.`,
    machines.length > 0 &&
      `Your paired machines keep the ssh keys and passwords that you put into their contexts. Apply contexts without its own, and remove any machine that you do not recognize: ${namesOf(machines)}.`,
  ].filter((step) => step !== false)
}

async function findAccountSteps(client: OwnerClient, options: CallOptions): Promise<readonly string[]> {
  const { clients, revokedSshKeys = [] } = client.keyring()
  const others = clients.filter(({ signing }) => signing !== client.party.keys.signing)
  const sharing = others.filter((one) => sshKeysOf(one).some((key) => revokedSshKeys.includes(key)))
  const clusters = await allItems((page) => client.api.clusters.list(page), options)
  const administered = clusters.filter(({ isAdministered }) => isAdministered === true)
  return [
    ...sharing.map(({ name }) => `"${name}" shared an ssh key with it. Link it again, which gives it a new key.`),
    ...administered.map(
      ({ owner, name }) =>
        `It is still a co-administrator of ${owner}/${name}. Ask ${owner} to share that cluster with you again, to replace your ssh key there, and to run "muster up --rotate-secrets".`,
    ),
    ...(others.length === 0 ? [] : ['Sign in again in your other browsers and CLIs, and give CI jobs new tokens.']),
    'Change what you chose yourself, if the device had it: your password, cloud credentials, webhooks, and passwords in contexts.',
  ]
}
