import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { keepIfRequested } from '../../real-work/cases.ts'
import { isVariant } from '../../run/variant.ts'
import { until } from '../../until.ts'
import { listInstances } from '../instances.ts'
import { createBareLaptop, createLaptop, installPreviousRelease } from '../laptop.ts'
import { startSite } from '../site.ts'
import { checkLab, finishJobs, invite, type Lab, MAX_WORKERS, rememberAccount, ssh, submitJobs } from './lab.ts'
import { chooseLongYear, chooseShortYear, NEEDS, OPERATIONS, type OperationName, PACKAGES } from './operations.ts'

/*
 * Tests the features against each other: what happens to a cluster in a year, in a random order, while two users keep
 * submitting jobs. The suite runs a few operations, and `long-year` all of them. MUSTER_SEED chooses the order, and
 * MUSTER_STEPS replaces it with a comma-separated list.
 */

const { MUSTER_SEED: seed = '1', MUSTER_STEPS: listed, MUSTER_KEEP_CLUSTER: keep } = process.env
const choose = isVariant('long-year') ? chooseLongYear : chooseShortYear
const steps = (listed?.split(',') as OperationName[] | undefined) ?? choose(createSeededRandom(Number(seed)))
const TIMEOUT_MS = 15 * 60_000
/** The gateway, the head, the workers, and one more during a rolling update. */
const MAX_INSTANCES = MAX_WORKERS + 3

describe(`a year, seed ${seed}`, { tags: ['lxd-clouds'], timeout: TIMEOUT_MS }, () => {
  const stack = new AsyncDisposableStack()
  let lab: Lab
  let before: readonly string[]
  let mostInstances = 0
  let hasFailed = false

  beforeAll(async () => {
    const site = stack.use(await startSite([...PACKAGES, 'restic']))
    const ada = stack.use(await createLaptop(site))
    const emmy = stack.use(await createBareLaptop(site.control.namespace, 'other'))
    for (const laptop of [ada, emmy])
      await (steps.includes('upgrade') ? installPreviousRelease(site, laptop) : laptop.install())
    const version = await ada.run('muster --version')
    lab = {
      stack,
      site,
      ada,
      emmy,
      version,
      accounts: new Map(),
      packages: [],
      batchJobs: [],
      lent: new Map(),
      runs: new Map(),
      endangered: new Set(),
      instances: new Set(),
      random: createSeededRandom(Number(seed)),
    }
    before = await site.inventory()
    const count = async () => {
      const instances = await listInstances(lab).catch(() => [])
      for (const { name } of instances) lab.instances.add(name)
      mostInstances = Math.max(instances.length, mostInstances)
      return stack.disposed || undefined
    }
    const counting = until('the end', count, { everyMs: 3000, timeoutMs: Number.POSITIVE_INFINITY })
    stack.defer(async () => void (await counting))
  }, TIMEOUT_MS)
  afterAll(() => stack.disposeAsync(), TIMEOUT_MS)
  beforeEach(({ task, skip, onTestFailed }) => {
    skip(hasFailed, 'an earlier step has failed')
    process.stdout.write(`${new Date().toISOString().slice(11, 19)} ${task.name}\n`)
    onTestFailed(async () => {
      process.stdout.write(`FAILED: ${task.result?.errors?.map(({ stack, diff }) => `${stack}\n${diff ?? ''}`)}\n`)
      for (const command of ['muster cluster events lab | tail -n 25', 'muster status'])
        process.stdout.write(`${await lab.ada.run(command).catch(String)}\n`)
      // Whoever keeps the cluster can repair it, and go on.
      hasFailed = keep === undefined
      await keepIfRequested(lab.ada)
      await lab.ada.run('rm -f done')
    }, 4 * TIMEOUT_MS)
  })

  test('Ada starts a cluster, and invites Emmy', async () => {
    const { ada, emmy } = lab
    await ada.run(`muster up --cloud cloud-a --cpus 2 --max-workers ${MAX_WORKERS} --init`)
    // With the default, each sleep would wait a quarter of an hour for the last worker.
    await ada.run(`sed -i 's/type: scalable/&, idleSeconds: 30/' lab.yaml; muster up --yes`)
    const key = await emmy.run(`mkdir -m 700 .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/*.pub`)
    await ada.run(`echo '${key}' >emmy.pub; muster cluster user add lab emmy --key emmy.pub --yes`)
    await invite(lab)
    await ssh(ada, 'echo draft >/home/shared/paper')
    for (const name of ['ada', 'emmy']) await rememberAccount(lab, name)
  })

  for (const [index, name] of steps.entries()) {
    test(`${index + 1}. ${name}`, { tags: [...(NEEDS[name] ?? [])] }, async () => {
      const isAsleep = steps[index - 1] === 'sleep'
      if (!isAsleep) await submitJobs(lab)
      await OPERATIONS[name](lab, isAsleep)
      if (isAsleep) await lab.ada.run('muster up --yes')
      if (name !== 'sleep') await checkLab(lab)
      expect(mostInstances).toBeLessThanOrEqual(MAX_INSTANCES)
    })
  }

  test('every job has its result, and nothing is left at the end', async () => {
    await finishJobs(lab)
    await lab.ada.run('muster down --yes; muster volume delete lab.home --cloud cloud-a --yes --delete-data')
    expect(await lab.site.inventory()).toEqual(before)
  })
})
