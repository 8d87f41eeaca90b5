import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, describe, expect, test } from 'vitest'
import { readApplyHistory } from '../../src/apply/state/apply-history.ts'
import { takeApplyLock } from '../../src/apply/state/apply-lock.ts'
import type { EvictionNotice } from '../../src/eviction/eviction-source.ts'
import { BASE, type RigMachine } from '../cluster/cluster-rig.ts'
import { type Cloud, createCloud } from './cloud-agents.ts'

const patient = { timeout: 30_000, interval: 20 }
const TIMEOUT_MS = 120_000

let cloud: Cloud

afterEach(async () => {
  await cloud.close()
}, 60_000)

/** A context with one file that contains its version and the secret. */
const squid = (version: number, more = '') => ({
  context: {
    name: 'cache',
    version,
    text: `[amiconfig]\nplugins=squid\ndisabled_plugins=cernvm rootsshkeys\n[squid]\ncache_dir=/srv/${version}/{{cluster.secret.pool}}\n${more}`,
  },
  secrets: { pool: 'Zk3-pool_Password' },
})

const stateOf = ({ root }: RigMachine) => join(root, 'var/lib/muster')
const fileOf = ({ root }: RigMachine, path: string) => readFile(join(root, path), 'utf8').catch(() => '')
const cacheOf = async (machine: RigMachine) =>
  /cache_dir ufs (\S+)/.exec(await fileOf(machine, 'etc/squid/cernvm.conf'))?.[1]
const appliesOf = async (machine: RigMachine) => (await readApplyHistory(stateOf(machine))).length
const reportsOf = () => cloud.agents[0]?.last()

/** Blocks every apply on the machine until released. */
function blockApplies(machine: RigMachine) {
  return takeApplyLock(stateOf(machine), { waitSeconds: 0, command: 'test' })
}

describe('a machine launched by a cloud agent', { tags: ['slow'] }, () => {
  test(
    'applies its assignment, is updated in place by a new version, and repeats nothing after a restart',
    async () => {
      cloud = await createCloud(1)
      cloud.assign(squid(1))
      const machine = await cloud.machine('worker')
      await expect.poll(() => reportsOf()?.context, patient).toBe('configured')
      expect(reportsOf()).toMatchObject({ summary: { outcome: 'applied' }, isDrained: false })
      expect(await cacheOf(machine)).toBe('/srv/1/Zk3-pool_Password')
      expect((await stat(join(stateOf(machine), 'assignment.json'))).mode & 0o777).toBe(0o600)
      const history = await fileOf(machine, 'var/lib/muster/history.json')
      expect(history).toContain('cache')
      expect(history).not.toContain('Zk3-')

      cloud.assign({
        context: {
          name: 'hosts',
          version: 1,
          text: '[amiconfig]\nplugins=hostname\ndisabled_plugins=cernvm rootsshkeys\n[hostname]\nhostname=node7\n',
        },
      })
      await expect.poll(() => fileOf(machine, 'etc/hostname'), patient).toBe('node7\n')
      await expect.poll(() => reportsOf()?.context, patient).toBe('configured')
      expect(await cacheOf(machine)).toBeUndefined()

      const applies = await appliesOf(machine)
      const requested = cloud.agents[0]?.requests.length ?? 0
      await machine.stop()
      const again = await cloud.machine('worker')
      await expect
        .poll(() => cloud.agents[0]?.requests.slice(requested), patient)
        .toContainEqual(expect.objectContaining({ context: 'configured', received: expect.any(String) }))
      cloud.assign(squid(2))
      await expect.poll(() => cacheOf(again), patient).toBe('/srv/2/Zk3-pool_Password')
      await expect.poll(() => appliesOf(again), patient).toBe(applies + 1)
    },
    TIMEOUT_MS,
  )

  test(
    'reports why a step of its context was skipped',
    async () => {
      cloud = await createCloud(1)
      cloud.assign({
        context: { name: 'g', version: 1, text: '[amiconfig]\nplugins=cernvm\n[cernvm]\nswap_size=1000000G\n' },
      })
      await cloud.machine('worker')
      await expect
        .poll(() => reportsOf()?.summary, patient)
        .toMatchObject({ failedStep: { isPermanent: true }, output: expect.stringMatching(/line 4: .*swap size/) })
    },
    TIMEOUT_MS,
  )

  test(
    'stops the apply in progress before it starts a newer version, and reports only the newer one',
    async () => {
      cloud = await createCloud(1)
      const machine = await cloud.machine('worker')
      const lock = await blockApplies(machine)
      cloud.assign(squid(1))
      await expect.poll(() => reportsOf()?.context, patient).toBe('applying')
      cloud.assign(squid(2))
      await expect.poll(() => reportsOf()?.context, patient).toBe('none')
      await lock.release()
      await expect.poll(() => reportsOf()?.context, patient).toBe('configured')
      expect(await cacheOf(machine)).toBe('/srv/2/Zk3-pool_Password')
      expect(await appliesOf(machine)).toBe(2)
    },
    TIMEOUT_MS,
  )

  test(
    'that is stopped mid-apply retries at its next start',
    async () => {
      cloud = await createCloud(1)
      const first = await cloud.machine('worker')
      await first.stop()
      const lock = await blockApplies(first)
      cloud.assign(squid(1))
      const second = await cloud.machine('worker')
      await expect.poll(() => reportsOf()?.context, patient).toBe('applying')
      await second.stop()
      await lock.release()
      expect(await appliesOf(second)).toBe(0)

      const third = await cloud.machine('worker')
      await expect.poll(() => reportsOf()?.context, patient).toBe('configured')
      expect(await cacheOf(third)).toBe('/srv/1/Zk3-pool_Password')
    },
    TIMEOUT_MS,
  )

  test(
    'reports a context that cannot be applied, does not retry immediately, and accepts the next one',
    async () => {
      cloud = await createCloud(1)
      cloud.assign({ context: { name: 'broken', version: 1, text: 'nothing of use' } })
      const machine = await cloud.machine('worker')
      await expect.poll(() => reportsOf()?.context, patient).toBe('failed')
      expect(reportsOf()).toMatchObject({ summary: { outcome: 'refused' } })
      const reported = cloud.agents[0]?.requests.length ?? 0
      await expect.poll(() => cloud.agents[0]?.requests.length, patient).toBeGreaterThan(reported + 1)
      expect(cloud.agents[0]?.requests.filter(({ context }) => context === 'applying').length).toBeLessThan(2)
      cloud.assign(squid(3))
      await expect.poll(() => cacheOf(machine), patient).toBe('/srv/3/Zk3-pool_Password')
    },
    TIMEOUT_MS,
  )

  test(
    'waits for cluster values, and is configured when they arrive',
    async () => {
      cloud = await createCloud(1)
      const { context } = squid(1)
      cloud.assign({ context })
      const machine = await cloud.machine('worker')
      await expect.poll(() => reportsOf()?.summary?.outcome, patient).toBe('waiting')
      expect(reportsOf()?.context).toBe('applying')
      const waitingFor = () => machine.cluster.replanning.standing()?.waitingFor
      await expect.poll(waitingFor, patient).toEqual(['cluster secret pool'])
      cloud.assign({ secrets: { pool: 'another' } })
      await expect.poll(() => reportsOf()?.context, patient).toBe('configured')
      expect(await cacheOf(machine)).toBe('/srv/1/another')
    },
    TIMEOUT_MS,
  )

  test(
    'drains on request, reports when it is idle, and resumes when the drain is canceled',
    async () => {
      cloud = await createCloud(1)
      const machine = await cloud.machine('worker')
      const lock = await blockApplies(machine)
      cloud.assign(squid(1))
      await expect.poll(() => reportsOf()?.context, patient).toBe('applying')
      cloud.assign({ isDraining: true })
      const isSeenDraining = () =>
        cloud.agents[0]?.node.mesh.members().find(({ slot }) => slot.service === 'worker')?.isDraining
      await expect.poll(isSeenDraining, patient).toBe(true)
      expect(reportsOf()?.isDrained).toBe(false)
      await lock.release()
      await expect.poll(() => reportsOf(), patient).toMatchObject({ isDrained: true, context: 'configured' })
      cloud.assign(squid(2))
      await expect.poll(() => reportsOf(), patient).toMatchObject({ isDrained: true, context: 'none' })
      expect(await cacheOf(machine)).toBe('/srv/1/Zk3-pool_Password')
      cloud.assign({ isDraining: false })
      await expect.poll(() => reportsOf(), patient).toMatchObject({ isDrained: false, context: 'configured' })
      await expect.poll(isSeenDraining, patient).toBe(false)
      expect(await cacheOf(machine)).toBe('/srv/2/Zk3-pool_Password')
    },
    TIMEOUT_MS,
  )
})

describe('a cloud agent that does not respond correctly', { tags: ['slow'] }, () => {
  test.each(['never', 'malformed'] as const)(
    '(%s) is replaced by another one of its cloud',
    async (mood) => {
      cloud = await createCloud(2)
      cloud.agents[0]?.behave(mood)
      cloud.assign(squid(1))
      const machine = await cloud.machine('worker')
      await expect.poll(() => cacheOf(machine), patient).toBe('/srv/1/Zk3-pool_Password')
      await expect.poll(() => cloud.agents[1]?.last()?.context, patient).toBe('configured')
      expect(cloud.agents[0]?.requests.length).toBeGreaterThan(0)
    },
    TIMEOUT_MS,
  )

  test(
    'is retried if it is the only one',
    async () => {
      cloud = await createCloud(1)
      cloud.agents[0]?.behave('malformed')
      cloud.assign(squid(1))
      const machine = await cloud.machine('worker')
      await expect.poll(() => cloud.agents[0]?.requests.length, patient).toBeGreaterThan(2)
      expect(await appliesOf(machine)).toBe(0)
      cloud.agents[0]?.behave('well')
      await expect.poll(() => reportsOf()?.context, patient).toBe('configured')
    },
    TIMEOUT_MS,
  )

  test(
    'immediately notifies its agent and all members of an eviction, and leaves before termination',
    async () => {
      cloud = await createCloud(1)
      const token: { now: EvictionNotice | undefined } = { now: { from: 'EC2', endsAt: undefined } }
      await cloud.machine('worker', { evictions: { isSpot: async () => true, read: async () => token.now } })
      await expect.poll(() => reportsOf()?.eviction, patient).toEqual({ from: 'EC2' })
      const seen = () => cloud.agents[0]?.node.mesh.members().find(({ role }) => role === 'worker')
      await expect.poll(() => seen()?.isDraining, patient).toBe(true)
      token.now = { from: 'EC2', endsAt: BASE.clock.now() }
      await expect.poll(() => seen()?.status, patient).toBe('left')
    },
    TIMEOUT_MS,
  )
})
