import { once } from 'node:events'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { hasProgram, hasRoot } from '../../capabilities.ts'
import { packagesMissing } from '../../real-work/servers.ts'
import { installMissingPrograms, NEEDED_PROGRAMS, VM_PROGRAMS } from '../../run/programs.ts'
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
runs the acceptance test, and a test that shelves a head and stops a worker. Each takes
up to an hour on two cores, and 16 GiB of memory.

  FILTER  part of a test file name: driver, cluster, doctor, infrastructure, up
  --open  runs no tests: prints how to connect, and stays up until Ctrl-C
`
const PROGRAMS = ['mmdebstrap', 'unshare', 'setpriv', 'ip', 'openstack', 'ssh']
const BOOT_PROGRAMS = ['grub-mkimage', 'qemu-img', 'gpg', 'dpkg-scanpackages', 'rsync']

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
  const programs = values.boot ? [...PROGRAMS, ...BOOT_PROGRAMS] : PROGRAMS
  const needed = values.boot
    ? [...NEEDED_PROGRAMS, ...VM_PROGRAMS]
    : NEEDED_PROGRAMS.filter(({ program }) => programs.includes(program))
  await installMissingPrograms(process.env['PATH'] ?? '', report, needed)
  const missing = hasRoot() ? programs.filter((program) => !hasProgram(program)) : ['root']
  if (values.boot && packagesMissing() !== undefined) missing.push('micromamba on x86-64')
  if (missing.length > 0) {
    report(`0 passed, 0 failed, all skipped: a real OpenStack needs ${missing.join(', ')}`)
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
