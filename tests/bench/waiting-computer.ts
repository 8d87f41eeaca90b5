import { readFileSync } from 'node:fs'
import { hasProgram } from '../needs/probes.ts'
import { createHome, untilExited } from '../own-computer/registered-computer.ts'
import { openTestClient } from '../owner.ts'
import { signUp } from '../running/account.ts'
import { startCoordinator } from '../running/coordinator.ts'
import { processUsage } from './process-usage.ts'
import type { Benchmark } from './report.ts'
import { shippedCopy } from './shipped-copy.ts'

const TARGET_MB = 70

/** Measures the program that waits for "Run on my computer". */
export const waitingComputer: Benchmark = {
  name: 'computer',
  title: 'Memory of a registered computer that waits for orders',
  missing: () => (hasProgram('qemu-img') ? undefined : 'it needs QEMU'),
  async run({ report }) {
    report('computer: building the CLI')
    await using stack = new AsyncDisposableStack()
    const { folder } = stack.use(await shippedCopy('muster'))
    const coordinator = stack.adopt(await startCoordinator({ hasMesh: false }), (started) => started.stop())
    const home = stack.use(await createHome(coordinator.url, folder))
    const { computer } = await home.register(await openTestClient((await signUp(coordinator.url)).api))
    const megabytes = (pid: number) => (processUsage(pid).rssMiB * 2 ** 20) / 1e6
    const listener = home.listenerPid()
    const fresh = megabytes(listener)
    await computer.list()
    const worker = Number(readFileSync(`/proc/${listener}/task/${listener}/children`, 'utf8'))
    const working = megabytes(worker)
    report('computer: waiting until the worker exits')
    await untilExited(worker)
    const idle = megabytes(listener)
    const measured = Math.max(fresh, idle)
    return {
      name: waitingComputer.name,
      title: waitingComputer.title,
      rows: [
        { what: 'waiting, after registration', numbers: { 'memory MB': fresh } },
        { what: 'waiting, after an order', numbers: { 'memory MB': idle } },
        { what: 'second process, while orders arrive', numbers: { 'memory MB': working } },
      ],
      targets: [{ goal: `at most ${TARGET_MB} MB while waiting`, measured, isMet: measured <= TARGET_MB }],
      notes: ['RSS of the Linux executable, over plain HTTP'],
    }
  },
}
