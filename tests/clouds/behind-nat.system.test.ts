import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { PROJECT_ROOT } from '../program.ts'
import { createLab, type LabHost } from '../rig/lab.ts'
import { openWindow } from '../rig/window.ts'
import { until } from '../until.ts'
import { createPersonAtTerminal } from './person-at-terminal.ts'

const API_PORT = 8080
const PATIENCE = { timeoutMs: 240_000, everyMs: 500 } as const
const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: far }
services:
  - { name: worker, type: scalable, min: 1, max: 2, context: tool }
clouds: [{ agent: home }]
`

/** Forwards a host's loopback port to the coordinator, so that its address is the same everywhere. */
const LET_IN = `
const net = require('net')
const [path, port] = process.argv.slice(1)
net.createServer((near) => {
  const far = net.connect(path)
  near.pipe(far).pipe(near)
  near.on('error', () => far.destroy())
  far.on('error', () => near.destroy())
}).listen(Number(port), '127.0.0.1', () => console.log('open'))`

/** Writes a launcher that runs a cloud agent's machines in another network namespace. */
function writeFarProgram(folder: string, { namespace }: LabHost): string {
  const path = join(folder, 'far-agent')
  const agent = join(PROJECT_ROOT, 'bin/muster-agent')
  writeFileSync(path, `#!/bin/sh\nexec ip netns exec ${namespace} ${agent} "$@"\n`)
  chmodSync(path, 0o755)
  return path
}

/** Kills machines left by a failed test, because they outlive their cloud agent. */
function killMachines(folder: string): void {
  for (const name of readdirSync(folder)) {
    const record = JSON.parse(readFileSync(join(folder, name, 'instance.json'), 'utf8')) as {
      process?: { pid: number }
    }
    if (record.process !== undefined) process.kill(-record.process.pid, 'SIGKILL')
  }
}

describe('a cloud agent behind NAT', { tags: ['lab'] }, () => {
  test('admits machines that cannot connect to it, and gives them their context, through the coordinator', async () => {
    await using stack = new AsyncDisposableStack()
    const folder = mkdtempSync(join(tmpdir(), 'muster-nat-'))
    stack.defer(() => rmSync(folder, { recursive: true, force: true, maxRetries: 10 }))
    const lab = createLab([{ name: 'center' }, { name: 'home', isBehindNat: true }, { name: 'far' }])
    stack.defer(() => lab.remove())
    const [center, home, far] = [
      lab.addHost('center', 'center'),
      lab.addHost('home', 'home'),
      lab.addHost('far', 'far'),
    ]

    const socket = join(folder, 'window')
    const way = await openWindow(center, API_PORT, socket)
    stack.defer(() => way.close())
    const url = `http://127.0.0.1:${way.port}`
    const mesh = ['--mesh-listen', `/ip4/${center.address}/tcp/4001`]
    const data = ['--data', join(folder, 'data'), '--public-url', url]
    center.start(join(PROJECT_ROOT, 'bin/muster-coordinator'), [
      'serve',
      ...['--registration', 'open'],
      '--listen',
      `127.0.0.1:${API_PORT}`,
      ...data,
      ...mesh,
    ])
    await until(
      'the coordinator',
      async () => (await fetch(`${url}/readyz`).catch(() => undefined))?.ok || undefined,
      PATIENCE,
    )
    const door = home.start(process.execPath, ['-e', LET_IN, socket, `${way.port}`])
    await until('a way from home to the coordinator', () => door.stdout().includes('open') || undefined)

    const { api, cli, muster } = await createPersonAtTerminal(stack, url)
    await api.contexts.create({
      name: 'tool',
      description: '',
      note: '',
      format: 'plain',
      body: '[cernvm]\nenvironment=MADE_FOR=far\n',
    })
    const machines = join(folder, 'machines')
    mkdirSync(machines)
    stack.defer(() => killMachines(machines))
    const config = join(folder, 'cloud-agent.conf')
    const top = ['driver = process', `state = ${join(folder, 'state')}`, `listen = /ip4/${home.address}/tcp/4002`]
    const section = ['[process]', `folder = ${machines}`, `agent_program = ${writeFarProgram(folder, far)}`]
    writeFileSync(config, [...top, 'log_format = human', ...section, ''].join('\n'))
    const program = join(PROJECT_ROOT, 'bin/muster-cloud-agent')
    const token = await muster('cloud', 'add', 'home')
    const enrolled = await home.start(program, ['enroll', '--coordinator', url, '--config', config], { stdin: token })
      .ended
    expect(enrolled.code, enrolled.stderr).toBe(0)
    const agent = home.start(program, ['run', '--config', config])
    await until(
      'the offer of the cloud',
      async () => {
        const cloudId = (await api.clouds.list()).items[0]?.id ?? ''
        return api.clouds.catalog(cloudId).catch(() => undefined)
      },
      PATIENCE,
    )

    await muster('up', cli.file('far.yaml', DEFINITION), '--yes')
    const clusterId = (await api.clusters.list()).items[0]?.id ?? ''
    const poll = async () => {
      const { clouds } = await api.clusters.deployment(clusterId)
      const [machine] = clouds.flatMap((cloud) => cloud.machines)
      return machine?.context?.state === 'configured' ? machine : undefined
    }
    const machine = await until('the context of the far machine', poll, PATIENCE).catch((error: unknown) => {
      throw new Error(`${agent.stdout()}\n${agent.stderr()}`, { cause: error })
    })
    expect(machine.phase).toBe('joined')
    const join_ = readFileSync(join(machines, machine.instance ?? '', 'root/etc/muster/join.conf'), 'utf8')
    expect(join_).toContain('/p2p-circuit')
    await muster('down', 'far', '--yes', '--delete-data')
    await until('the end of the far machine', () => readdirSync(machines).length === 0 || undefined, PATIENCE)
  }, 900_000)
})
