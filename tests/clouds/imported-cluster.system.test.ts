import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { until } from '../until.ts'
import { startTwoClouds } from './two-clouds.ts'

const base64 = (text: string) => Buffer.from(text).toString('base64')
const contextOf = (name: string) => `[cernvm]\nenvironment=MADE_FOR=${name}\n`
const HEAD = `[amiconfig]
plugins=cernvm elastiq-setup
[elastiq-setup]
ec2_aws_secret_access_key=hush
quota_min_vms=2
quota_max_vms=4
elastiq_batch_plugin=htcondor
ec2_user_data_b64=${base64(contextOf('worker'))}
${contextOf('head')}`

test('an imported CernVM Online cluster runs with its head and workers', async () => {
  await using stack = new AsyncDisposableStack()
  const { cli, muster, north, south } = await startTwoClouds(stack)
  const stored = `VM_CONTEXT_UUID=17\nVM_CONTEXT_NAME="Cluster Farm head node"\nEC2_USER_DATA=${base64(HEAD)}\n`
  const out = join(cli.folder, 'imported')
  const output = await muster(
    'cluster',
    'import',
    cli.file('old.txt', stored),
    '--cloud',
    'north',
    '--cloud',
    'south',
    '--out',
    out,
  )
  for (const [, command = ''] of output.matchAll(/^ {2}muster (.+)$/gm)) {
    // These machines have no HTCondor, so the workers never become ready.
    await muster(...command.split(' '), ...(command.startsWith('up ') ? ['--yes', '--no-wait'] : []))
  }
  const made = () => [...north.roots(), ...south.roots()].map((root) => madeFor(root))
  await until('head and workers to have their contexts', () => made().filter(Boolean).length === 3 || undefined)
  expect(made().toSorted()).toEqual(['head', 'worker', 'worker'])
  await until('the status to say that the workers cannot run jobs', async () => {
    return (await muster('status', 'farm')).includes('the queue does not list it') || undefined
  })
  await muster('down', 'farm', '--yes', '--delete-data')
}, 300_000)

function madeFor(root: string): string | undefined {
  try {
    return /MADE_FOR='?(\w+)/.exec(readFileSync(join(root, 'etc/cernvm/environment.conf'), 'utf8'))?.[1]
  } catch {
    return undefined
  }
}
