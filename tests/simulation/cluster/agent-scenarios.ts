import { World } from '@muster/cloud-agent/simulator/world.ts'
import { atMost, FAULTY, MINUTE, made, RELIABLE, SECOND, scenario, submit } from './scenario.ts'

const agentsDie = scenario({
  name: 'agents crash between any two steps: nothing is created twice or left behind',
  faults: FAULTY,
  async play(cluster) {
    cluster.agentDeaths = 0.2
    submit(cluster, 20)
    await cluster.run(25 * MINUTE)
  },
  judge: (cluster) => atMost(22, made(cluster), 'workers made'),
})

const lostJournal = scenario({
  name: 'an agent restarts without its journal: it adopts its machines and recreates none',
  async play(cluster) {
    submit(cluster, 8, 16)
    await cluster.run(8 * MINUTE)
    const { world } = cluster.site('torino')
    const before = world.cloud.changes
    world.replaceAgent()
    await cluster.run(3 * MINUTE)
    return atMost(0, world.cloud.changes - before, 'machines made or ended')
  },
  judge: (cluster) => [...atMost(8, made(cluster), 'workers made'), ...atMost(0, cluster.queue.lost, 'jobs lost')],
})

const blindAgent = scenario({
  name: 'an agent is cut off from all members: it deletes none of its machines',
  async play(cluster) {
    submit(cluster, 20, 40)
    await cluster.run(8 * MINUTE)
    const { world } = cluster.site('torino')
    const before = world.members('worker')
    world.isCutOff = true
    await cluster.run(15 * MINUTE)
    const lost = before.filter((record) => !world.members('worker').includes(record))
    const alarm = world.state.alarm?.reason
    world.isCutOff = false
    await cluster.run(5 * MINUTE)
    return [
      ...atMost(0, lost.length, 'workers ended'),
      ...(alarm === 'many-silent' ? [] : ['the agent has not noticed it']),
      ...(world.state.alarm === undefined ? [] : ['the agent does not go on']),
    ]
  },
})

const duplicateAgents = scenario({
  name: 'two agents share a key: neither creates or deletes a machine until the other is gone',
  async play(cluster) {
    submit(cluster, 8, 16)
    await cluster.run(7 * MINUTE)
    const { world } = cluster.site('torino')
    const duplicateAgent = new World(cluster.random.integer(1000), RELIABLE, undefined, world)
    for (const agent of [world, duplicateAgent]) agent.noticeDuplicateAgent()
    const before = world.cloud.changes
    submit(cluster, 8)
    for (let step = 0; step < 60; step += 1) {
      await cluster.run(5 * SECOND)
      duplicateAgent.specs = world.specs
      duplicateAgent.run(1)
    }
    const changes = world.cloud.changes - before
    world.noticeDuplicateAgent(false)
    return atMost(0, changes, 'machines made or ended')
  },
  judge: (cluster) => [...atMost(0, cluster.queue.lost, 'jobs lost'), ...atMost(20, made(cluster), 'workers made')],
})

/** Cloud agents that crash, lose their journal, are partitioned or run twice. */
export const AGENT_SCENARIOS = { agentsDie, lostJournal, blindAgent, duplicateAgents } as const
