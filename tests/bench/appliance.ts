import { mkdtempDisposableSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { testAppliance } from '../appliance/build.ts'
import { SERVER_ADDRESS, startVm, type VmOptions } from '../appliance/vm.ts'
import { runTool } from '../image/run-tool.ts'
import { installNeeds } from '../needs/install.ts'
import { explainMissing } from '../needs/missing.ts'
import { outputOf, startProgram } from '../program.ts'
import { startCoordinator } from '../running/coordinator.ts'
import { freePort } from '../running/free-port.ts'
import type { Benchmark } from './report.ts'
import { median } from './statistics.ts'

/** Compares the time until the appliance shows its PIN with the boot of the same disk without the agent. */
export const applianceBoot: Benchmark = {
  name: 'appliance',
  title: 'The appliance, from power-on to its PIN',
  missing: () => explainMissing('images'),
  async run({ runs, report }) {
    await installNeeds(['appliance', 'system-tools'], report)
    const { qcow2, ova } = await testAppliance()
    await using resources = new AsyncDisposableStack()
    const { path } = resources.use(mkdtempDisposableSync(join(tmpdir(), 'muster-bench-')))
    const [withAgent, without, seed] = [join(path, 'with.raw'), join(path, 'without.raw'), join(path, 'seed.iso')]
    for (const disk of [withAgent, without]) await runTool('qemu-img', ['convert', qcow2, disk])
    await removeAgent(without)
    const port = await freePort()
    const coordinator = await startCoordinator({ port, publicUrl: `http://${SERVER_ADDRESS}:${port}`, hasMesh: false })
    resources.defer(coordinator.stop)
    writeFileSync(seed, await (await fetch(`${coordinator.url}/dist/appliance/seed.iso`)).bytes())

    const [pins, logins]: [number[], number[]] = [[], []]
    const turns = Math.min(runs, 3)
    for (let turn = 0; turn < turns; turn++) {
      logins.push(await secondsUntil(/login: /, { image: without, seed, ports: [port] }))
      pins.push(await secondsUntil(/PIN +[A-Z]{4}-/, { image: withAgent, seed, ports: [port] }))
      report(`appliance: login after ${logins.at(-1)} s, PIN after ${pins.at(-1)} s`)
    }
    const ratio = median(pins) / median(logins)
    const megabytes = Math.max(statSync(qcow2).size, statSync(ova).size) / 1e6
    return {
      name: applianceBoot.name,
      title: applianceBoot.title,
      rows: [
        { what: 'until the PIN', numbers: { 'median s': median(pins) } },
        { what: 'without the agent, until the login prompt', numbers: { 'median s': median(logins) } },
      ],
      targets: [
        { goal: 'PIN within 1.2 × the time until the login prompt', measured: ratio, isMet: ratio <= 1.2 },
        { goal: 'download under 500 MB', measured: megabytes, isMet: megabytes < 500 },
      ],
      notes: [`${turns} first boots each, alternating, both with the coordinator's seed; QEMU emulates one CPU`],
    }
  },
}

async function secondsUntil(pattern: RegExp, options: VmOptions): Promise<number> {
  await using vm = await startVm(options)
  const start = performance.now()
  await vm.serial.expect(pattern)
  return Math.round((performance.now() - start) / 100) / 10
}

async function removeAgent(disk: string): Promise<void> {
  const { partitiontable } = JSON.parse(await outputOf(startProgram('sfdisk', ['--json', disk])))
  const root = `${disk}?offset=${partitiontable.partitions.at(-1).start * 512}`
  for (const unit of ['agent', 'starting', 'console']) {
    const args = ['-w', '-R', `rm /usr/lib/systemd/system/muster-${unit}.service`, root]
    const { code, stderr } = await startProgram('debugfs', args).ended
    // debugfs exits with 0 even if its command fails.
    if (code !== 0 || /^rm: |while /m.test(stderr)) throw new Error(`the agent was not removed: ${stderr}`)
  }
}
