import { once } from 'node:events'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { installNeeds } from '../../needs/install.ts'
import { explainMissing } from '../../needs/missing.ts'
import { prefetch } from './boot/guest.ts'
import { startBeside } from './namespace.ts'
import { openstackLayers } from './tree.ts'

const HELP = `npm run test:system -- openstack [--open | FILTER…]
npm run test:system -- openstack-boot [--open | acceptance | power]

Starts a small OpenStack on this machine (keystone, glance, placement, neutron, nova
with its fake hypervisor, and cinder with its fake backend) and tests the driver,
"muster up" and a whole cluster on it. The first run installs it below ~/.cache/muster
(XDG_CACHE_HOME), which takes minutes; this machine itself is not changed. Needs root.

openstack-boot has emulated QEMU guests, routers, security groups and real volumes, and
runs the acceptance test, and a test that shelves a head and stops a worker. On two cores,
the first takes about two hours and the second one hour. They need 18 GiB of memory.

  FILTER  part of a test file name: driver, cluster, doctor, infrastructure, up
  --open  runs no tests: prints how to connect, and stays up until Ctrl-C
`
const NEEDS = ['trees', 'ip', 'openstack', 'ssh'] as const
const BOOT_NEEDS = ['qemu-machines', 'conda-channel', 'system-tools'] as const

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      boot: { type: 'boolean', default: false },
      open: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) return report(HELP.trimEnd())
  const needs = values.boot ? [...NEEDS, ...BOOT_NEEDS] : NEEDS
  await installNeeds(needs, report)
  const missing = explainMissing(...needs)
  if (missing !== undefined) {
    report(`0 passed, 0 failed, all skipped: a real OpenStack ${missing}`)
    return 1
  }
  const [layers] = await Promise.all([openstackLayers(values.boot), values.boot && prefetch()])
  const session = join(import.meta.dirname, 'session.ts')
  const args = [values.boot ? 'boot' : 'fake', values.open ? '--open' : '--test', ...positionals]
  const child = startBeside(layers, [process.execPath, session, ...args])
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => child.kill('SIGKILL'))
  const [code] = await once(child, 'exit')
  return typeof code === 'number' ? code : 1
}

function report(line: string): number {
  process.stdout.write(`${line}\n`)
  return 0
}

process.exitCode = await main()
