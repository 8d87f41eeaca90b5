import type { JoinSettings } from '@muster/contexts/join/join-section.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import { createFetch } from '@muster/runtime/http/create-fetch.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { ApplyContext } from '../apply/apply-context.ts'
import { type ApplyGate, createApplyGate } from '../apply/apply-gate.ts'
import type { ApplyDeps } from '../apply/apply-report.ts'
import type { AskingWaits } from '../assignment/ask-cloud-agent.ts'
import { type Assignments, createAssignments } from '../assignment/assignment-service.ts'
import { createCondorJobs } from '../assignment/htcondor-jobs.ts'
import { installedQueues } from '../assignment/installed-queues.ts'
import { createProgramJobs } from '../assignment/program-jobs.ts'
import { workOfApplies } from '../assignment/remaining-work.ts'
import { createSlurmJobs } from '../assignment/slurm-jobs.ts'
import { readJoinFile } from '../cluster/join-file.ts'
import { createMembership, type Membership } from '../cluster/membership.ts'
import type { MeshSession } from '../cluster/mesh-session.ts'
import { withSecrets } from '../cluster/placeholder-values.ts'
import { createReplanning, type Replanning } from '../cluster/replan-service.ts'
import { createDemandService } from '../demand/demand-service.ts'
import { createEc2Evictions } from '../eviction/ec2-evictions.ts'
import type { EvictionSource } from '../eviction/eviction-source.ts'
import { createEvictionWatch, type EvictionWatch, isEvicted } from '../eviction/eviction-watch.ts'
import { createKeepService } from '../keep/keep-service.ts'
import { createLeaseService } from '../lease/lease-service.ts'
import { switchOff } from '../lease/switch-off.ts'
import { createWorkMeter, MACHINE_WORK, NO_WORK } from '../lease/work-meter.ts'
import { createTreeReader } from '../machine/small-file.ts'
import type { AgentSettings } from './agent-settings.ts'

/** The part of the agent that deals with its cluster. */
export interface AgentCluster {
  readonly membership: Membership
  readonly replanning: Replanning
  readonly assignments: Assignments
  /** All applies of this agent pass it, so that none is planned beside another. */
  readonly gate: ApplyGate
  /** With the answers of the cluster. */
  readonly applyDeps: ApplyDeps
  /** In the order in which they start. */
  readonly services: readonly Service[]
}

/** Dependencies of `createAgentCluster`. */
export interface AgentClusterDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly settings: Pick<AgentSettings, 'root' | 'stateDir' | 'address' | 'dnsListen' | 'metricsListen'>
  readonly readFacts: ApplyDeps['readFacts']
  /** @default over the network of this machine */
  readonly openMesh?: (settings: JoinSettings) => Promise<MeshSession>
  /** Who tells that the cloud takes this machine back. @default the metadata of EC2, on its machines */
  readonly evictions?: EvictionSource
  /** For the cloud agent. @default DEFAULT_WAITS */
  readonly waits?: AskingWaits
}

/** A machine in no cluster loads nothing for it, and watches for one file. */
export async function createAgentCluster(deps: AgentClusterDeps): Promise<AgentCluster> {
  const { clock, random, log, settings } = deps
  const { root, stateDir } = settings
  const membership = createMembership({
    clock,
    random,
    log,
    root,
    open: deps.openMesh ?? ((join) => openOverNetwork(deps, join)),
  })
  const gate = createApplyGate(applyWhenLoaded)
  const applyDeps: ApplyDeps = {
    root,
    stateDirectory: stateDir,
    clock,
    random,
    log,
    readFacts: deps.readFacts,
    readPlaceholders: async () => withSecrets(await membership.placeholders(), assignments.secrets()),
  }
  // An apply may have written the join file.
  gate.onChange(() => membership.look())
  const replanning = createReplanning({ clock, log, gate, applyDeps, onAnswers: membership.onAnswers })
  const evictions = openEvictions(deps, membership)
  const isDraining = () => assignments.words()?.draining !== undefined || isEvicted(evictions)
  const drainChanged = createBell()
  evictions.onChange(drainChanged.ring)
  const installed = installedQueues(root, clock, () => assignments.words() !== undefined)
  const queues = { clock, log, ...installed, isDraining, changed: drainChanged }
  const jobs = [createSlurmJobs(queues), createCondorJobs(queues), createProgramJobs(queues)]
  const keep = createKeepService({
    ...{ clock, random, log, root, membership, isDraining },
    kept: () => assignments.kept(),
    onAssignment: (listener) => assignments.onChange(listener),
  })
  const work = [workOfApplies(gate), ...jobs, keep]
  const { restore } = keep
  const assignments = createAssignments({ ...deps, gate, applyDeps, membership, replanning, restore, work, evictions })
  assignments.onChange(drainChanged.ring)
  // Contexts that are planned again may need the secrets of the assignment.
  const demand = createDemandService({ clock, log, membership })
  const lease = openLease(deps, gate, membership)
  const services = [membership, assignments, ...jobs, replanning, keep, evictions].map(({ service }) => service)
  return { membership, replanning, assignments, gate, applyDeps, services: [...services, demand, lease] }
}

function openEvictions({ clock, log, settings, evictions }: AgentClusterDeps, membership: Membership): EvictionWatch {
  const reader = createTreeReader(settings.root)
  return createEvictionWatch({
    clock,
    log,
    source: evictions ?? createEc2Evictions({ clock, fetch: createFetch(), reader }),
    leave: async () => membership.session()?.node.leave('evicted'),
  })
}

function openLease(
  { clock, log, settings: { root } }: AgentClusterDeps,
  gate: ApplyGate,
  membership: Membership,
): Service {
  const hasWorked = createWorkMeter(clock, root === '/' ? MACHINE_WORK : NO_WORK)
  return createLeaseService({
    clock,
    log,
    membership,
    async isFromCloudAgent() {
      const file = await readJoinFile(root)
      return file.kind === 'join' && file.settings.issuer !== file.settings.coordinator
    },
    hasWorked: async () => (await hasWorked()) || gate.isApplying(),
    switchOff: () => switchOff(root, clock),
  })
}

/** Loaded for the first context: before it, an agent that waits with its PIN would carry all that changes machines. */
async function applyWhenLoaded(...request: Parameters<ApplyContext>): ReturnType<ApplyContext> {
  const { applyContext } = await import('../apply/apply-context.ts')
  return applyContext(...request)
}

/** Loaded at the first need: what the network brings with it is more than all the rest. */
async function openOverNetwork(deps: AgentClusterDeps, join: JoinSettings): Promise<MeshSession> {
  const { openNetworkSession } = await import('../cluster/open-network-session.ts')
  return openNetworkSession(deps, join)
}
