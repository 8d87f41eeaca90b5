import type { InstanceRecord } from '@muster/cloud-agent/lifecycle/instance-record.ts'
import { DEFAULT_LIMITS, launchRateFor } from '@muster/cloud-agent/lifecycle/limits.ts'
import { memoryCloud } from '@muster/cloud-agent/simulator/memory-cloud.ts'
import { sampleDeployment } from '@muster/cloud-agent/simulator/sample-deployment.ts'
import {
  openTemporaryJournal,
  startVirtualAgent,
  type VirtualAgent,
} from '@muster/cloud-agent/simulator/virtual-agent.ts'
import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import type { MemberView } from '@muster/mesh/mesh.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { runHead } from '../cluster/head.ts'
import { CREATE_MS, createNodes, IDLE_SECONDS, type Node, type Outcome, type Setting, SLOTS, STEP_MS } from './nodes.ts'

/** Time that an idle worker takes to confirm that it has no job. */
const DRAIN_MS = 3000

/** Runs the jobs with the real autoscaler and cloud agent, including their intervals and rate limits. */
export async function runMuster(setting: Setting): Promise<Outcome> {
  const clock = createVirtualClock()
  const cluster = createNodes(setting)
  const definition = definitionFor(setting)
  const machines = definition.services.map(({ name, kind }) => ({
    service: name,
    cloud: 'here',
    count: kind === 'scalable' ? 0 : 1,
    flavor: 'small',
    image: 'debian',
  }))
  const nodes = new Map<string, Node>()
  const records = () => [...agent.reconciler.state().records.values()]
  const isUp = ({ name, slot, instance }: InstanceRecord) =>
    slot.service === 'head' ? instance !== undefined : (nodes.get(name)?.readyAt ?? Infinity) <= cluster.now()
  const members = () => records().filter(isUp).map(memberOf)
  const workersIn = (phase: InstanceRecord['phase']) =>
    records().flatMap((record) => {
      const node = nodes.get(record.name)
      return node !== undefined && record.phase === phase ? { record, node } : []
    })
  const { cloud: memory, instances } = memoryCloud()
  const cloud: Cloud = {
    ...memory,
    async create(...call) {
      const { name } = call[0].tags
      const slot = agent.reconciler.state().records.get(name)?.slot
      if (slot?.service === 'worker') nodes.set(name, cluster.create(slot.slot))
      await clock.sleep(CREATE_MS)
      return await memory.create(...call)
    },
    async delete(...call) {
      const name = instances.get(call[0])?.tags?.name ?? ''
      const node = nodes.get(name)
      if (node !== undefined) cluster.delete(node)
      nodes.delete(name)
      await memory.delete(...call)
    },
  }
  const journal = openTemporaryJournal()
  const limits = { ...DEFAULT_LIMITS, ...launchRateFor(setting.maxWorkers) }
  const deployment = sampleDeployment({ definition, machines })
  const agent: VirtualAgent = startVirtualAgent({ clock, journal, cloud, deployment, members, limits: () => limits })
  // Both sides start with a running head and no worker.
  agent.scaling.earlyWorkers.set(deployment.cluster, { phase: 'done', since: 0 })
  await clock.advance(60_000)

  const report = () => ({
    waiting: cluster.pending.length === 0 ? [] : [{ slots: 1, jobs: cluster.pending.length }],
    machines: workersIn('joined').map(({ record, node }) => ({
      address: record.name,
      slots: SLOTS,
      usedSlots: node.jobEnds.length,
    })),
  })
  const stop = new AbortController()
  const head = runHead(
    {
      clock,
      members,
      definition: () => definition,
      queue: { report, forget: () => undefined },
      sendScaleRequest: async (_session, _agent, request) => agent.handle(request, records()[0]?.name ?? ''),
    },
    stop.signal,
  )
  try {
    while (cluster.step()) {
      if (workersIn('booting').some(({ record }) => isUp(record))) agent.notify()
      for (const { node } of workersIn('joined').toSorted((left, right) => left.node.index - right.node.index))
        cluster.fill(node)
      for (const { record, node } of workersIn('draining'))
        if (node.jobEnds.length === 0 && clock.now() - record.since >= DRAIN_MS)
          agent.reconciler.dispatch({ type: 'record', update: { record: record.name, event: { type: 'drained' } } })
      await clock.advance(STEP_MS)
    }
    return cluster.outcome()
  } finally {
    stop.abort()
    await Promise.all([head, agent.stop()])
    journal.close()
  }
}

function definitionFor({ maxWorkers }: Setting): ClusterDefinition {
  return {
    services: [
      { name: 'head', kind: 'singleton', demand: { source: 'slurm' } },
      { name: 'worker', kind: 'scalable', max: maxWorkers, slotsPerVm: SLOTS, idleSeconds: IDLE_SECONDS },
    ],
    clouds: [{ name: 'here', agents: [{ peer: 'here', addresses: [] }] }],
  }
}

function memberOf({ name, slot, phase }: InstanceRecord): MemberView {
  const role = slot.service === 'head' ? 'demand-owner' : 'worker'
  return { peer: name, address: name, slot, role, status: 'alive', isDraining: phase === 'draining' } as MemberView
}
