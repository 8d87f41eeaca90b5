import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { installNeeds } from '../needs/install.ts'
import { explainMissing } from '../needs/missing.ts'
import { installS3Server, S3_FOLDER_VARIABLE } from '../trees/s3-server.ts'
import { startBatchClouds } from './batch-clouds.ts'

const HELP = `npm run test:system -- cluster [--open]
npm run test:system -- pages
npm run test:system -- restore
npm run test:system -- autonomy
npm run test:system -- outages
npm run test:system -- launches

Deploys a Slurm cluster on two real clouds: two projects of an LXD on this machine, each
with a network, a quota and a cloud agent of its own. Machines are system containers; all
of it is in namespaces and ends with the test. The first run builds their image, which
takes minutes. The image has neither Slurm nor the agent. Needs root.

  cluster   runs jobs while the owner scales the cluster up, changes its contexts and scales
            it down
  pages     in Chromium, the form launches a cluster from the market, jobs make it grow, and a
            broken head turns the dashboard red and sends a mail
  restore   a home is backed up to an S3 server and restored, also in the other cloud; a volume
            is removed, and users and the head are changed
  autonomy  runs without a coordinator: jobs launch workers, machines are killed, a cloud
            fills up, the head is replaced onto its volume, and a worker moves away
  outages   powers the head off for longer than every timeout, then puts each cloud behind NAT
  launches  blocks the cloud agent's port, then serves another file there; the events must say so
  --baked   uses an image that has the agent, Slurm and Squid
  --open    runs no tests: clouds, coordinator and agents stay up until Ctrl-C
`
const TESTS: readonly string[] = ['cluster', 'pages', 'restore', 'autonomy', 'outages', 'launches']
const started = performance.now()

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      open: { type: 'boolean', default: false },
      baked: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) return print(HELP)
  const unknown = positionals.find((name) => !TESTS.includes(name))
  if (unknown !== undefined) return print(`unknown test "${unknown}"; available: ${TESTS.join(', ')}\n`, EXIT.usage)
  await installNeeds(['lxd-clouds', 'system-tools'], report)
  const missing = explainMissing('lxd-clouds')
  if (missing !== undefined) return print(`0 passed, 0 failed, all skipped: ${missing}\n`, 1)
  const stopped = Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
  using stack = new DisposableStack()
  if (positionals.includes('restore')) {
    report('installing an S3 server …')
    const folder = mkdtempSync(join(tmpdir(), 'muster-s3-'))
    stack.defer(() => rmSync(folder, { recursive: true, force: true }))
    installS3Server(folder)
    process.env[S3_FOLDER_VARIABLE] = folder
  }
  report('starting two clouds …')
  const clouds = await startBatchClouds(values.baked ? 'baked' : 'stock', {
    isLikeSite: ['pages', 'autonomy'].some((name) => positionals.includes(name)),
    release: positionals.includes('autonomy') ? 'trixie' : 'bookworm',
    packages: positionals.includes('restore') ? ['restic'] : [],
  })
  try {
    const session = clouds.startScript('session.ts', values.open ? '--open' : '--test', ...positionals)
    session.child.stdout?.pipe(process.stdout)
    session.child.stderr?.pipe(process.stderr)
    const ended = await Promise.race([session.ended, stopped])
    if (!Array.isArray(ended)) return ended.code ?? 1
    report('stopping, and removing everything …')
    await session.stop()
    return 1
  } finally {
    await clouds.remove()
  }
}

function report(line: string): void {
  process.stdout.write(`${((performance.now() - started) / 1000).toFixed(0).padStart(5)} s  ${line}\n`)
}

function print(text: string, code = 0): number {
  process.stdout.write(text)
  return code
}

process.exitCode = await main()
