import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createLab, type Lab } from '../rig/lab.ts'
import { layContainerImage } from '../trees/container-image.ts'
import { copyTree, type TreeCopy } from '../trees/debian-tree.ts'
import { WITH_APPTAINER } from '../trees/recipe.ts'
import { until } from '../until.ts'
import { type CondorMachine, startCondorMachine } from './condor-machine.ts'

const HEAD = '10.77.1.10'
const VALUES = {
  'cluster.secret.condor': '0f'.repeat(32),
  'service.head.address': HEAD,
  'service.cache.address': HEAD,
  'self.cloud': 'north',
}
const IMAGE = '/srv/image'
const JOB = `universe = container
container_image = ${IMAGE}
executable = /bin/ls
arguments = /cvmfs
transfer_executable = false
should_transfer_files = yes
output = seen
request_memory = 10
request_disk = 1
queue 1`

/** The real HTCondor with the real Apptainer. */
describe('an HTCondor pool for LHC jobs', { tags: ['conda', 'htcondor'] }, () => {
  let lab: Lab
  let tree: TreeCopy
  let folder: string
  const machines: CondorMachine[] = []
  const start = (name: string, context: 'condor-head' | 'condor-lhc-worker') => {
    const parts = { context, values: VALUES, hosts: `127.0.0.1 localhost\n${HEAD} boss\n10.77.1.11 near\n` }
    const machine = startCondorMachine(lab.addHost('north', name), { tree: tree.root, folder }, parts)
    machines.push(machine)
    return machine
  }
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'muster-condor-'))
    tree = await copyTree(WITH_APPTAINER)
    layContainerImage(tree.root, IMAGE)
    mkdirSync(join(tree.root, 'cvmfs/sft.cern.ch'))
    writeFileSync(join(tree.root, 'etc/resolv.conf'), '')
    lab = createLab([{ name: 'north' }])
  })
  afterAll(async () => {
    await Promise.all(machines.map(({ program }) => program.stop('SIGKILL')))
    await lab?.remove()
    tree?.remove()
    rmSync(folder, { recursive: true, force: true })
  })

  test('jobs in containers see the software of the experiments', async () => {
    const head = start('boss', 'condor-head')
    start('near', 'condor-lhc-worker')
    const untilPrinted = (what: string, ...argv: readonly string[]) =>
      until(what, async () => (await head.output(argv)) || undefined, { everyMs: 500 })
    await untilPrinted('the worker', 'condor_status', '-autoformat', 'Machine')
    await head.submit(JOB)
    expect(await untilPrinted('its job', 'cat', '/tmp/seen')).toBe('sft.cern.ch\n')
  })
})
