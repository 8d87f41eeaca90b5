import { originsOf } from '@muster/contexts/join/multiaddr.ts'
import { formatCapacity } from '@muster/protocol/format/hardware.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import type { OwnedMachine } from '@muster/protocol/orders/owned-machine.ts'
import type { DeploymentWithStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import { type LentCapacity, OWN_CLOUD, type OwnMachine } from '@muster/protocol/wire/clusters/own-machines.ts'
import type { HostPlan, Loan } from '@muster/protocol/wire/hosts/hosting.ts'
import { findOwnService, ownMachinesOf, ownWorkerName, withOwnMachine } from '../definition/own-machines.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { formatStep } from '../planning/deployment-steps.ts'
import {
  canReuseBundle,
  type DeploymentDraft,
  type DraftOptions,
  draftDeployment,
  type PackDraftOptions,
  packDraft,
  requireAcceptedAgents,
  requireDeployable,
  startDeployment,
} from './deploy-cluster.ts'
import { formatPlanCosts } from './format-plan-costs.ts'
import { type ClusterReference, readCluster } from './read-cluster.ts'
import { requireDeployed } from './revise-deployment.ts'
import type { SignOptions } from './sign-cluster.ts'

/* Makes a paired machine a node of a running cluster, for the CLI and the pages. */

/** A paired machine to lend. */
export interface MachineToLend {
  readonly owned: OwnedMachine
  /** Its host name, from which its name in the cluster is derived. */
  readonly name: string
}

/** What lending a machine will do. Nothing has changed yet. */
export interface LendingPreview {
  readonly draft: DeploymentDraft
  /** Its entry in the definition. */
  readonly machine: OwnMachine
  /** The name of its worker, which is also that of its node in the queue. */
  readonly worker: string
  /** One line each. */
  readonly onMachine: readonly string[]
  readonly inCluster: readonly string[]
  /** Those of the lines that go beyond adding the machine, such as the end of another loan. */
  readonly sideEffects: readonly string[]
  readonly warnings: readonly string[]
}

/** A preview that can be carried out. */
export interface LendingPlan extends LendingPreview {
  readonly capacity: LentCapacity
  readonly loan: Loan
}

/** How far a machine has come on its way to its first job. */
export interface LendingProgress {
  /** `unreachable`: it has not reported to the cluster, which is normal for the first seconds. */
  readonly state: 'unreachable' | 'working' | 'ready' | 'failed'
  /** A clause that can follow the machine's name and a colon. */
  readonly message: string
  /** A machine is `ready` without that only if its head cannot submit a test job, as with a custom queue. */
  readonly hasRunJob: boolean
}

/** What the owner must know before she agrees. The person at the machine is told the same by the installer. */
export const LENDING_NOTICE =
  "Lending is root in both directions: the cluster's admins can become root on this machine, and whoever is root on it can read and change every file in the cluster's home. For a real boundary, pair a VM on it."

/** What a machine does that cannot be asked yet, because it has no agent. */
const UNCHECKED_STEPS = [
  "Install Muster's agent, and pair it. If the machine is not suitable, nothing else is installed",
  'Install the packages for containers that it lacks, such as systemd-container and debootstrap',
  'Download Debian 13, and load the kernel modules for WireGuard and NFS',
]

/**
 * Has the machine check itself, and plans the revision that lists it.
 *
 * @param options - `login` is the owner's, for the machine's console
 * @throws {DeployError} no-agent; as `previewLending`
 */
export async function planLending(
  client: OwnerClient,
  cluster: ClusterReference,
  machine: MachineToLend,
  options: DraftOptions & { readonly login: string },
): Promise<LendingPlan> {
  const { capacity, ...preview } = await previewLending(client, cluster, machine, options)
  if (capacity === undefined) throw new Error('the machine has not checked itself')
  const loan = loanOf(preview.draft, options.login)
  requireDeployable(preview.draft)
  requireAcceptedAgents(preview.draft)
  return { ...preview, capacity, loan }
}

/**
 * Describes a loan, for which the cloud `own` need not exist yet.
 *
 * @param machine - without `owned` if it has no agent yet. It then has no capacity, and the draft lists another key
 * @throws {DeployError} plan-refused, not-deployed, not-administrator; as `draftDeployment`; {OrderError}
 */
export async function previewLending(
  client: OwnerClient,
  cluster: ClusterReference,
  { owned, name }: Pick<MachineToLend, 'name'> & Partial<MachineToLend>,
  options: DraftOptions,
): Promise<LendingPreview & { readonly capacity: LentCapacity | undefined }> {
  const current = await readCluster(client, cluster, options)
  const { definition: running, state } = requireDeployed(current)
  if (current.owner !== undefined)
    throw new DeployError('not-administrator', `Only ${current.owner} can add machines to ${cluster.name}`)
  if (state.isEnding)
    throw new DeployError('cluster-ending', `${cluster.name} is not running`, { hint: 'Run "muster up" first.' })
  if (findOwnService(running.services) === undefined) {
    throw new DeployError('plan-refused', `${cluster.name} has no workers that ${name} could run`, {
      hint: 'Add a service with "type: scalable" to its definition.',
    })
  }
  const host = await owned?.planServe((state.roster?.users ?? []).map(({ uid }) => uid))
  if (host !== undefined) requireSuitable(name, host)
  const key = owned?.key ?? client.party.keys.signing
  const definition = withOwnMachine(running, { name, key })
  const machine = ownMachinesOf(definition).find((one) => one.key === key)
  if (machine === undefined) throw new Error('the machine was not added to the definition')
  const hosts = host === undefined ? [] : [{ name: machine.name, capacity: host.capacity }]
  const draft = await draftDeployment(client, { name: cluster.name, definition, hosts }, options)
  const worker = ownWorkerName(definition, machine.slot)
  return { draft, machine, worker, capacity: host?.capacity, ...formatChanges({ draft, machine, worker }, host) }
}

function requireSuitable(name: string, { problems }: HostPlan): void {
  if (problems.length === 0) return
  const reasons = problems.map(({ message }) => message).join('. ')
  throw new DeployError('plan-refused', `${name} cannot run a worker. ${reasons}`, {
    hint: [...new Set(problems.map(({ hint }) => hint))].join(' '),
  })
}

function ownAgentOf({ definition }: DeploymentDraft) {
  return definition.clouds.find((cloud) => cloud.name === OWN_CLOUD)?.agents?.[0]
}

function loanOf(draft: DeploymentDraft, owner: string): Loan {
  const [{ name }, agent] = [draft, ownAgentOf(draft)]
  const origins = originsOf(agent?.addresses ?? [])
  if (agent !== undefined && origins.length > 0)
    return { agent: agent.peer, origins: [...origins], cluster: name, owner }
  if (agent === undefined) {
    throw new DeployError('no-agent', `You have no cloud "${OWN_CLOUD}" yet, whose agent serves your own machines`, {
      hint: `Run "muster pair --cluster ${name}" to set it up.`,
    })
  }
  throw new DeployError('no-agent', `The agent of "${OWN_CLOUD}" has no address that machines can connect to`, {
    hint: 'Set "announce" in its configuration file, and restart it.',
  })
}

/** Also names whatever else the revision would change, such as the successor of a withdrawn image. */
function formatChanges(
  { draft, machine, worker }: Pick<LendingPreview, 'draft' | 'machine' | 'worker'>,
  host: HostPlan | undefined,
): Pick<LendingPreview, 'onMachine' | 'inCluster' | 'sideEffects' | 'warnings'> {
  const listed = draft.running === undefined ? [] : ownMachinesOf(draft.running)
  const others = draft.steps.filter(({ kind, cloud }) => kind !== 'keep' && cloud !== OWN_CLOUD).map(formatStep)
  const sleep = formatPlanCosts(draft).filter(({ label }) => label === 'Sleeps' && listed.length === 0)
  const endedLoan =
    host?.loan === undefined || host.loan.agent === ownAgentOf(draft)?.peer
      ? []
      : [`End its loan to the cluster ${host.loan.cluster}, and delete that worker with its running jobs`]
  const size =
    host === undefined ? 'what its agent.conf lends: by default, all CPUs and GPUs' : formatCapacity(host.capacity)
  return {
    onMachine: [...endedLoan, ...(host?.steps ?? UNCHECKED_STEPS), `Run the worker ${worker}, with ${size}`],
    inCluster: [
      listed.some(({ key }) => key === machine.key)
        ? `${machine.name} is one of its machines already`
        : `Add ${machine.name} to its own machines, which get jobs before any worker is rented`,
      ...others,
      ...sleep.map(({ label, value }) => `${label} ${value}`),
    ],
    sideEffects: [...endedLoan, ...others],
    warnings: host?.warnings ?? [],
  }
}

/**
 * Signs the revision that lists the machine. `serve` on the machine completes the loan; after an interruption
 * between the two, the cluster shows it as offline, and both can be repeated.
 *
 * @throws as `packDraft` and `startDeployment`
 */
export async function listMachine(
  client: OwnerClient,
  { draft }: LendingPlan,
  options: SignOptions & Pick<PackDraftOptions, 'open' | 'random'>,
): Promise<DeploymentWithStatus['revision']> {
  const contents = canReuseBundle(draft) ? undefined : await packDraft(client, draft, options)
  const { deleteDataAtEnd } = draft.current?.deployment?.state ?? {}
  const approval = { contents, ...(deleteDataAtEnd === true && { deleteDataAtEnd }) }
  return (await startDeployment(client, draft, approval, options)).deployment.revision
}

/** The next step for a machine that does not report to the cluster. */
export function connectionHint({ origins }: Loan): string {
  return `Check that it may connect to ${origins.map((one) => new URL(one).host).join(' or ')}.`
}

/** Reads a lent machine's progress from its cluster's status. */
export function lendingProgressOf(
  { clouds, status }: DeploymentWithStatus,
  { machine, worker: name }: Pick<LendingPlan, 'machine' | 'worker'>,
): LendingProgress {
  const own = clouds.find((cloud) => cloud.name === OWN_CLOUD)
  const host = own?.hosts?.find(({ slot }) => slot === machine.slot)
  const hasWorker = own?.machines.some((one) => one.name === name) === true
  const worker = hasWorker ? status.machines.find((one) => one.name === name) : undefined
  const progress = (state: LendingProgress['state'], message: string, hasRunJob = false) => ({
    state,
    message,
    hasRunJob,
  })
  if (own?.problem !== undefined) return progress('failed', own.problem)
  // `left` is from an earlier loan, until the machine reports again.
  if (host === undefined || host.state === 'offline' || host.state === 'left')
    return progress('unreachable', 'waiting for its first report')
  if (host.state === 'failed') return progress('failed', host.message ?? 'it cannot run a worker')
  if (host.state === 'paused') return progress('failed', 'its user has paused it')
  if (host.state === 'preparing') return progress('working', host.message ?? 'preparing')
  if (worker === undefined) return progress('working', 'waiting for its worker')
  if (worker.state === 'ready') {
    const test = worker.details?.test
    if (test === undefined) return progress('ready', `its node ${name} accepts jobs`)
    if (test.state === 'passed') return progress('ready', `its node ${name} has run a job`, true)
    if (test.state === 'running') return progress('working', `running a test job on its node ${name}`)
    return progress('failed', `the test job on its node ${name} has failed: ${test.problem}`)
  }
  const hasFailed = worker.state === 'failed' || worker.state === 'degraded'
  return progress(hasFailed ? 'failed' : 'working', `its node ${name} is ${worker.state} (${worker.reason})`)
}
